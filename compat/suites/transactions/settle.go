package transactions

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// settledWithin is how soon after the last fault no transaction holds readers back (G12).
const settledWithin = time.Minute

// until asks again and again, until the answer is good and over is closed; none is as good as a closed one. An answer
// that is bad later than a minute after since ends it, over or not.
func until(what string, since time.Time, over <-chan struct{}, ask func(context.Context) error) error {
	for {
		last := over == nil
		select {
		case <-over:
			last = true
		default:
		}
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		err := ask(ctx)
		cancel()
		if err == nil && last {
			return nil
		}
		if err != nil && time.Since(since) > settledWithin {
			return fmt.Errorf("%s within %s: %w", what, settledWithin, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// ended is closed when all of a group have ended.
func ended(wg *sync.WaitGroup) <-chan struct{} {
	all := make(chan struct{})
	go func() {
		wg.Wait()
		close(all)
	}()
	return all
}

// settled waits until no transaction is open on a topic and its writers have ended, and gives its ends. Who waits for
// the writers first, and looks then, gives the brokers as long as the clients have patience.
func (l *Load) settled(admin *kadm.Client, topic string, since time.Time, writers <-chan struct{}) (last map[Place]int64, err error) {
	return last, until("the last stable offsets have not reached the ends", since, writers, func(ctx context.Context) error {
		stable, latest, err := ends(ctx, admin, topic)
		last = latest
		return errors.Join(err, behind(stable, latest))
	})
}

// freed waits until readers get all that a topic holds now, though others write to it.
func (l *Load) freed(admin *kadm.Client, topic string, since time.Time) error {
	var held map[Place]int64
	return until("the last stable offsets have not reached what were the ends", since, nil, func(ctx context.Context) error {
		stable, latest, err := ends(ctx, admin, topic)
		if err != nil {
			return err
		}
		if held == nil {
			held = latest
		}
		maps.DeleteFunc(held, func(p Place, end int64) bool { return stable[p] >= end })
		return behind(stable, held)
	})
}

// ends asks for the last stable offsets of a topic, and then for the latest.
func ends(ctx context.Context, admin *kadm.Client, topic string) (stable, latest map[Place]int64, err error) {
	s, err := admin.ListCommittedOffsets(ctx, topic)
	e, err2 := admin.ListEndOffsets(ctx, topic)
	return offsets(s), offsets(e), errors.Join(err, err2, s.Error(), e.Error())
}

func offsets(listed kadm.ListedOffsets) map[Place]int64 {
	all := map[Place]int64{}
	listed.Each(func(o kadm.ListedOffset) { all[Place{Topic: o.Topic, Partition: o.Partition}] = o.Offset })
	return all
}

// behind names the partitions whose last stable offset is another.
func behind(stable, upTo map[Place]int64) (err error) {
	for p, end := range upTo {
		if stable[p] != end {
			err = errors.Join(err, fmt.Errorf("%s is stable up to %d of %d", p, stable[p], end))
		}
	}
	return err
}
