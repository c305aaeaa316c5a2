package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// replaceCase kills a broker, deletes its data, and times its return until it has a topic again and is in sync.
type replaceCase struct{ roundTrip time.Duration }

func (c replaceCase) key() string {
	return distanceName(c.roundTrip, "replace a broker, 200 MB in 12 partitions")
}

func (replaceCase) size() int { return 3 }

func (c replaceCase) run(t *table, systems []*system, s settings) error {
	backlog := loadOptions{Kind: "fill", Partitions: 12, Size: 1000, Records: 200_000, Linger: 5 * time.Millisecond}
	fromStart := make([][]float64, len(systems))
	fromResponse := make([][]float64, len(systems))
	for range s.pairs {
		for i, sys := range systems {
			err := sys.withTopic(backlog.Partitions, nil, func(topic string) error {
				if _, err := generate(backlog.against(sys, topic)); err != nil {
					return err
				}
				starting, copying, err := sys.replaceLast(topic, backlog.Records*int64(backlog.Size))
				fromStart[i] = append(fromStart[i], (starting + copying).Seconds())
				fromResponse[i] = append(fromResponse[i], copying.Seconds())
				return err
			})
			if err != nil {
				return fmt.Errorf("%s on %s: %w", c.key(), sys.name, err)
			}
		}
	}

	t.add(c.key(), strict.name, unsynced.name, line{what: "seconds from its start", format: "%.1f", less: true}, fromStart)
	t.add(c.key(), strict.name, unsynced.name, line{what: "seconds from its first response", format: "%.1f", less: true}, fromResponse)
	return nil
}

// replaceLast returns the time until the emptied last broker responds, and from then until it is in sync with the bytes of a topic.
func (s *system) replaceLast(topic string, bytes int64) (starting, copying time.Duration, err error) {
	last := len(s.brokers) - 1
	b := s.brokers[last]
	b.signal(syscall.SIGKILL)
	b.reap()
	if err := errors.Join(os.RemoveAll(s.dataDirs[last]), b.formatDir()); err != nil {
		return 0, 0, err
	}

	// Kafka rejects the new process until the session of the old one has expired. A real replacement comes later than that.
	err = s.poll("the loss of a broker", func(ctx context.Context, admin *kadm.Client) (bool, error) {
		alive, err := admin.ListBrokers(ctx)
		return len(alive) == last, err
	})
	if err != nil {
		return 0, 0, err
	}

	began := time.Now()
	if err := s.startLast(); err != nil {
		return 0, 0, err
	}
	starting = time.Since(began)

	if err := s.awaitStored(topic, func(stored int64) bool { return stored >= bytes }); err != nil {
		return 0, 0, err
	}
	err = s.awaitInSync(topic)
	return starting, time.Since(began) - starting, err
}
