package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// visitEvery is the time between the starts of two visits, unless a fault delays them.
const visitEvery = 2 * time.Second

// removeAgainAfter is the number of visits after which a topic is deleted once more. A paused broker can carry out an
// abandoned attempt to create it after its visit has ended.
const removeAgainAfter = 50

// runVisits makes one visit after another until ctx ends, and returns their number. Each has a new topic, group,
// transactional id and client id, all of which the brokers must forget.
func runVisits(ctx context.Context, seeds []string) (int, error) {
	tick := time.NewTicker(visitEvery)
	defer tick.Stop()

	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return n, nil
		case <-tick.C:
		}

		v := visit{seeds: seeds, name: fmt.Sprint("visit-", n)}
		earlier := visit{seeds: seeds, name: fmt.Sprint("visit-", n-removeAgainAfter)}
		err := errors.Join(until("created", v.create), until("written", v.write), until("read", v.read), until("deleted", v.remove),
			until("deleted again", earlier.remove))
		if err != nil {
			return n, fmt.Errorf("%s: %w", v.name, err)
		}
	}
}

// visit is an application that runs once. Each of its steps may be repeated.
type visit struct {
	seeds []string
	name  string
}

func (v visit) connect(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(v.seeds...), kgo.ClientID(v.name), kgo.DialTimeout(time.Second),
		kgo.RequestTimeoutOverhead(time.Second), kgo.MetadataMinAge(50*time.Millisecond))...)
}

func (v visit) create(ctx context.Context) error {
	client, err := v.connect()
	if err != nil {
		return err
	}
	defer client.Close()

	_, err = kadm.NewClient(client).CreateTopic(ctx, 1, 3, nil, v.name)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}

func (v visit) write(ctx context.Context) error {
	client, err := v.connect(kgo.TransactionalID(v.name), kgo.DefaultProduceTopic(v.name))
	if err != nil {
		return err
	}
	defer client.Close()
	defer context.AfterFunc(ctx, client.Close)() // An idempotent producer does not cancel a batch that it has sent.

	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := client.ProduceSync(ctx, kgo.StringRecord(v.name)).FirstErr(); err != nil {
		return err
	}
	return client.EndTransaction(ctx, kgo.TryCommit)
}

func (v visit) read(ctx context.Context) error {
	// A repeated step must read the record again, even if the commit of the first attempt was stored.
	fromStart := func(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
		for partition := range offsets[v.name] {
			offsets[v.name][partition] = kgo.NewOffset().AtStart()
		}
		return offsets, nil
	}
	client, err := v.connect(kgo.ConsumerGroup(v.name), kgo.ConsumeTopics(v.name), kgo.AdjustFetchOffsetsFn(fromStart),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second))
	if err != nil {
		return err
	}
	defer client.Close()

	fetches := client.PollFetches(ctx)
	if err := fetches.Err(); err != nil {
		return err
	}
	if fetches.NumRecords() == 0 {
		return errors.New("no record")
	}
	return client.CommitUncommittedOffsets(ctx)
}

func (v visit) remove(ctx context.Context) error {
	client, err := v.connect()
	if err != nil {
		return err
	}
	defer client.Close()

	_, err = kadm.NewClient(client).DeleteTopic(ctx, v.name)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil
	}
	return err
}
