package overload

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/process"
)

const (
	writeEvery       = 50 * time.Millisecond
	transactionEvery = 250 * time.Millisecond
	// patience bounds the wait for the first records, and for the last.
	patience = 90 * time.Second
)

// ErrMissing marks the failure in Result.Failures that counts the records that have not arrived.
var ErrMissing = errors.New("records have not arrived")

// AcknowledgementError is a failed acknowledgement of jobs in Result.Failures.
type AcknowledgementError struct{ kgo.ShareAckResult }

func (e AcknowledgementError) Error() string {
	return fmt.Sprintf("acknowledge jobs of %s-%d: %v", e.Topic, e.Partition, e.Err)
}

// Topics are those of an Application. They must exist. The names also serve for its groups and its transactional id.
type Topics struct{ Events, Ledger, Jobs string }

// Latencies are sorted.
type Latencies []time.Duration

// Quantile returns zero if there are none.
func (l Latencies) Quantile(q float64) time.Duration {
	if len(l) == 0 {
		return 0
	}
	return l[min(int(q*float64(len(l))), len(l)-1)]
}

// Result is what an Application has seen during a job.
type Result struct {
	// Events and Jobs are from the send to the delivery in a consumer group and in a queue.
	Events, Jobs Latencies
	// Commits are those of offsets, and Transactions whole ones.
	Commits, Transactions Latencies
	// Failures has the failed requests, the lost assignments and the events that never arrived.
	Failures []error
}

// Application writes 20 events and 20 jobs a second, and consumes them. It commits after each poll, and runs four transactions
// a second. Its clients have franz-go's defaults.
type Application struct {
	clients []*kgo.Client
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu        sync.Mutex
	seen      map[*Latencies]bool // has had a sample, measured or not
	from, to  time.Time           // requests that begin between them count; zero if not reached
	result    Result
	undecided map[int64]bool // measured events and jobs that have not arrived, by topic and time
}

// Start returns once each part of the application works. The caller must Close the result, also after an error.
func Start(ctx context.Context, seeds []string, topics Topics, opts ...kgo.Opt) (*Application, error) {
	a := &Application{seen: make(map[*Latencies]bool), undecided: make(map[int64]bool)}
	ctx, a.cancel = context.WithCancel(ctx)

	lost := func(context.Context, *kgo.Client, map[string][]int32) {
		a.fail(errors.New("a group member was removed"))
	}
	acknowledged := func(_ *kgo.Client, results kgo.ShareAckResults) {
		for _, result := range results {
			if result.Err != nil {
				a.fail(AcknowledgementError{ShareAckResult: result})
			}
		}
	}
	for _, part := range []struct {
		run  func(context.Context, *kgo.Client)
		opts []kgo.Opt
	}{
		{func(ctx context.Context, c *kgo.Client) { a.produce(ctx, c, topics) }, nil},
		{a.consume, []kgo.Opt{kgo.ConsumeTopics(topics.Events), kgo.ConsumerGroup(topics.Events), kgo.OnPartitionsLost(lost)}},
		{a.work, []kgo.Opt{kgo.ConsumeTopics(topics.Jobs), kgo.ShareGroup(topics.Jobs), kgo.ShareAckCallback(acknowledged)}},
		{a.transact, []kgo.Opt{kgo.DefaultProduceTopic(topics.Ledger), kgo.TransactionalID(topics.Ledger)}},
	} {
		client, err := process.NewClient(slices.Concat(opts, part.opts, []kgo.Opt{kgo.SeedBrokers(seeds...)})...)
		if err != nil {
			return a, err
		}
		a.clients = append(a.clients, client)
		a.running.Go(func() { part.run(ctx, client) })
	}

	if !a.await(func() bool { return len(a.seen) == 4 }) {
		return a, fmt.Errorf("the application has not started within %s", patience)
	}
	return a, nil
}

// Close ends the application.
func (a *Application) Close() {
	a.cancel()
	a.running.Wait()
	for _, c := range a.clients {
		c.Close()
	}
}

// During returns what the application sees while job runs. It may be called once.
func (a *Application) During(job func()) Result {
	a.locked(func() { a.from = time.Now() })
	job()
	a.locked(func() { a.to = time.Now() })

	a.await(func() bool { return len(a.undecided) == 0 })
	a.mu.Lock()
	defer a.mu.Unlock()

	r := a.result
	a.result = Result{}
	if n := len(a.undecided); n > 0 {
		r.Failures = append(r.Failures, fmt.Errorf("%d %w", n, ErrMissing))
	}
	for _, l := range []Latencies{r.Events, r.Jobs, r.Commits, r.Transactions} {
		slices.Sort(l)
	}
	return r
}

func (a *Application) locked(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
}

func (a *Application) await(condition func() bool) (met bool) {
	for end := time.Now().Add(patience); !met && time.Now().Before(end); time.Sleep(writeEvery) {
		a.locked(func() { met = condition() })
	}
	return met
}

func (a *Application) countsLocked(began time.Time) bool {
	return !a.from.IsZero() && !began.Before(a.from) && (a.to.IsZero() || began.Before(a.to))
}

func (a *Application) fail(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil && a.countsLocked(time.Now()) {
		a.result.Failures = append(a.result.Failures, err)
	}
}

func (a *Application) observe(l *Latencies, began time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.seen[l] = true
	if a.countsLocked(began) {
		*l = append(*l, time.Since(began))
	}
}

// produce gives each record its time as the key. Those of an event and its job differ by a nanosecond.
func (a *Application) produce(ctx context.Context, c *kgo.Client, topics Topics) {
	for pause(ctx, writeEvery) {
		now := time.Now()
		for i, topic := range []string{topics.Events, topics.Jobs} {
			stamp := now.UnixNano() + int64(i)
			a.locked(func() {
				if a.countsLocked(now) {
					a.undecided[stamp] = true
				}
			})

			record := &kgo.Record{Topic: topic, Key: binary.BigEndian.AppendUint64(nil, uint64(stamp))}
			c.Produce(ctx, record, func(_ *kgo.Record, err error) { a.fail(err) })
		}
	}
}

func (a *Application) poll(ctx context.Context, c *kgo.Client, l *Latencies) {
	fetches := c.PollFetches(ctx)
	a.fail(fetches.Err())
	fetches.EachRecord(func(r *kgo.Record) {
		stamp := int64(binary.BigEndian.Uint64(r.Key))
		a.observe(l, time.Unix(0, stamp))
		a.locked(func() { delete(a.undecided, stamp) })
	})
}

// consume commits on a goroutine of its own, so that a slow commit does not count as a slow delivery.
func (a *Application) consume(ctx context.Context, c *kgo.Client) {
	polled := make(chan struct{})
	defer close(polled)
	a.running.Go(func() {
		for range polled {
			began := time.Now()
			a.fail(c.CommitUncommittedOffsets(ctx))
			a.observe(&a.result.Commits, began)
		}
	})

	for ctx.Err() == nil {
		a.poll(ctx, c, &a.result.Events)
		select {
		case polled <- struct{}{}:
		default:
		}
	}
}

func (a *Application) work(ctx context.Context, c *kgo.Client) {
	for ctx.Err() == nil {
		a.poll(ctx, c, &a.result.Jobs)
		c.MarkAcks(kgo.AckAccept)
	}
}

func (a *Application) transact(ctx context.Context, c *kgo.Client) {
	for pause(ctx, transactionEvery) {
		began := time.Now()
		err := c.BeginTransaction()
		if err == nil {
			err = c.ProduceSync(ctx, &kgo.Record{Value: []byte("entry")}).FirstErr()
			err = errors.Join(err, c.EndTransaction(ctx, err == nil))
		}

		a.fail(err)
		if err == nil {
			a.observe(&a.result.Transactions, began)
		}
	}
}

func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
