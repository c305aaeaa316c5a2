package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/history"
)

// churn is F25: topics that are made, written, read and deleted, again and again under the same name.
type churn struct {
	w      *world
	cancel context.CancelFunc
	ended  chan struct{}

	// For who has waited for ended.
	lives int // that were seen through
	found []history.Violation
	errs  []error
}

const (
	passing = 2 * time.Second // how long a topic is written
	names   = 3               // of topics, which take turns

	// outcomeWithin is how long a cluster at rest may take for what an administrator asks: to empty a broker, say, all
	// while the load goes on. A minute was too little on a machine with thirty processes for each processor.
	outcomeWithin = 3 * time.Minute
)

func (w *world) startChurn(seed uint64) *churn {
	c := &churn{w: w, ended: make(chan struct{})}
	ctx, cancel := context.WithCancel(w.t.Context())
	c.cancel = cancel
	go func() {
		defer close(c.ended)
		for life := int32(0); ctx.Err() == nil && len(c.errs) == 0; life++ {
			err := c.live(ctx, life, seed)
			switch {
			case err == nil:
				c.lives++
			case errors.Is(err, kerr.UnknownTopicID):
				// A client asked a broker that was cut off and knew the life before: it holds to that one.
			default:
				c.errs = append(c.errs, fmt.Errorf("topic that passes, life %d: %w", life, err))
			}
		}
	}()
	return c
}

// live is one life of the topic. It is seen through when ctx ends meanwhile.
func (c *churn) live(ctx context.Context, life int32, seed uint64) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.w.seeds...), kgo.DialTimeout(time.Second),
		kgo.RequestTimeoutOverhead(time.Second), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	admin := kadm.NewClient(cl)
	admin.SetTimeoutMillis(2000)
	const width = 2
	name := fmt.Sprint("passing-", life%names)
	err = until("created", func(ctx context.Context) error {
		_, err := admin.CreateTopic(ctx, width, 3, nil, name)
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil // an attempt that was given up has made it after all
		}
		return err
	})
	if err != nil {
		return err
	}
	var id kadm.TopicID
	err = until("described", func(ctx context.Context) error {
		topics, err := admin.ListTopics(ctx, name)
		id = topics[name].ID
		return errors.Join(err, topics[name].Err)
	})
	if err != nil {
		return err
	}
	o := history.Options{Seeds: c.w.seeds, Seed: seed, Writers: 1, FirstWriter: life, Rate: 100}
	for p := range int32(width) {
		o.Places = append(o.Places, history.Place{Topic: name, Partition: p})
	}
	l := history.Start(o)
	select {
	case <-time.After(passing):
	case <-ctx.Done():
	}
	err = errors.Join(l.Stop()...)
	if err == nil {
		var h *history.History
		if h, err = l.Finish(); err == nil {
			c.found = append(c.found, history.Check(h)...)
		}
	}
	return errors.Join(err, until("deleted", func(ctx context.Context) error { return deleteTopic(ctx, cl, id) }))
}

// deleteTopic names the topic by its id: an attempt that was given up, and is carried out later, must not
// delete the next topic of that name.
func deleteTopic(ctx context.Context, cl *kgo.Client, id kadm.TopicID) error {
	request := kmsg.NewPtrDeleteTopicsRequest()
	request.TimeoutMillis = 2000
	topic := kmsg.NewDeleteTopicsRequestTopic()
	topic.TopicID = id
	request.Topics = append(request.Topics, topic)
	answer, err := request.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(answer.Topics[0].ErrorCode)
	if errors.Is(err, kerr.UnknownTopicID) {
		return nil
	}
	return err
}

// until tries again and again: faults last for some seconds.
func until(what string, try func(context.Context) error) error {
	return untilWithin(outcomeWithin, what, try)
}

func untilWithin(limit time.Duration, what string, try func(context.Context) error) error {
	deadline := time.Now().Add(limit)
	for {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		err := try(ctx)
		cancel()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("not %s within %s: %w", what, limit, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// stop ends the churn and gives what it has found.
func (c *churn) stop() ([]history.Violation, []error) {
	c.cancel()
	<-c.ended
	return c.found, c.errs
}
