package load

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// Options describes a load. It ends after Duration or Records, whichever comes first, or when its context ends.
type Options struct {
	// NewClient connects to the cluster with additional options.
	NewClient func(...kgo.Opt) (*kgo.Client, error)
	// Topic must exist.
	Topic string
	// Clients is the number of producers, each with its own connections. Zero means one.
	Clients int
	// Values are sent in rotation.
	Values [][]byte
	// Keyed gives each record a distinct key.
	Keyed bool
	// Sync makes a producer wait for each acknowledgement before it sends the next record.
	Sync bool
	// Rate limits the records per second of all producers together. Zero means no limit.
	Rate int
	// Records limits the number of records, including those of the warm-up. Zero means no limit.
	Records int64
	// WarmUp is the time before the measurement. Duration limits the measurement, unless it is zero.
	WarmUp, Duration time.Duration
	// Timeout fails the load if no record completes for that long. Zero means no limit.
	Timeout time.Duration
	// Progress, if set, is called when the measurement starts, once a second, and when it ends.
	Progress func(Result)
}

// worker runs one client until it has finished or its context ends.
type worker func(context.Context) error

var errFinished = errors.New("the load has finished")

// run measures the workers. If parent ends, it returns the result so far. finish adds the records that have not completed.
func (o Options) run(parent context.Context, m *meter, workers []worker, finish func(*Result)) (Result, error) {
	ctx, cancel := context.WithCancelCause(parent)
	var running, owner sync.WaitGroup
	defer owner.Wait()
	defer cancel(nil)
	report := func() Result {
		r := m.result()
		if o.Progress != nil {
			o.Progress(r)
		}
		return r
	}
	m.reset()
	for _, w := range workers {
		running.Go(func() {
			if err := w(ctx); err != nil {
				cancel(err)
			}
		})
	}
	owner.Go(func() {
		running.Wait()
		cancel(errFinished)
	})
	if o.WarmUp > 0 && pause(ctx, o.WarmUp) {
		m.reset()
	}
	if o.Duration > 0 {
		defer time.AfterFunc(o.Duration, func() { cancel(errFinished) }).Stop()
	}
	for advanced := report(); pause(ctx, time.Second); {
		if r := report(); r.Records > advanced.Records {
			advanced = r
		} else if o.Timeout > 0 && r.Elapsed-advanced.Elapsed >= o.Timeout {
			cancel(fmt.Errorf("no record completed for %v: %w", o.Timeout, context.DeadlineExceeded))
		}
	}

	result := report()
	finish(&result)
	if err := context.Cause(ctx); !errors.Is(err, errFinished) {
		return result, err
	}
	return result, nil
}

// pause waits for d and reports whether ctx is still live.
func pause(ctx context.Context, d time.Duration) bool { return task.Sleep(ctx, clock.System, d) == nil }
