package load

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// sampleEvery thins the latency samples of an unlimited asynchronous load, so that timing does not slow it down.
const sampleEvery = 17

// RandomValues returns incompressible values of one size, about 2 MiB in total.
func RandomValues(size int) [][]byte {
	random := rand.NewChaCha8([32]byte{1})
	values := make([][]byte, 1+(2<<20)/max(size, 64))
	for i := range values {
		values[i] = make([]byte, size)
		_, _ = random.Read(values[i]) // It never fails.
	}
	return values
}

// Produce measures acknowledged records and the latency of their acknowledgements.
func Produce(ctx context.Context, o Options) (Result, error) {
	var m meter
	producers, workers := o.producers(&m, nil)
	return o.run(ctx, &m, workers, func(r *Result) {
		for _, p := range producers {
			p.backlog.addTo(r, time.Now())
		}
	})
}

// producer sends every nth record of the load.
type producer struct {
	Options
	first, step int64
	acks        *meter
	stamper     *stamper // nil sends values unchanged
	backlog     backlog
}

func (o Options) producers(acks *meter, s *stamper) (producers []*producer, workers []worker) {
	step := int64(max(o.Clients, 1))
	for first := range step {
		p := &producer{Options: o, first: first, step: step, acks: acks, stamper: s}
		producers = append(producers, p)
		workers = append(workers, p.send)
	}
	return producers, workers
}

func (p *producer) send(ctx context.Context) error {
	if len(p.Values) == 0 {
		return errors.New("the load has no values")
	}
	buffered := max(64<<20/int(p.step), 2*len(p.Values[0])+1<<10)
	client, err := p.NewClient(kgo.DefaultProduceTopic(p.Topic), kgo.MaxBufferedBytes(buffered))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	acked := make(chan struct{}, 1)
	promiseOf := func(c *cohort, timed bool) func(*kgo.Record, error) {
		return func(r *kgo.Record, err error) {
			if err != nil {
				fail(err)
				return
			}
			p.acknowledge(r, c, timed)
			if p.Sync {
				acked <- struct{}{}
			}
		}
	}

	var current *cohort
	var untimed func(*kgo.Record, error)
	start := time.Now()
	for n := p.first; ctx.Err() == nil && (p.Records == 0 || n < p.Records); n += p.step {
		if p.Rate > 0 {
			due := start.Add(time.Duration(float64(n) / float64(p.Rate) * float64(time.Second)))
			if wait := time.Until(due); wait > 0 && !pause(ctx, wait) {
				break
			}
		}
		promise := untimed
		if p.Sync || p.Rate > 0 || n/p.step%sampleEvery == 0 {
			current = p.backlog.begin(time.Now())
			promise = promiseOf(current, true)
			untimed = promiseOf(current, false)
		}
		current.unacknowledged.Add(1)
		client.Produce(ctx, p.record(n), promise)
		if p.Sync {
			select {
			case <-acked:
			case <-ctx.Done():
			}
		}
	}
	_ = client.Flush(ctx) // It fails only when ctx has ended.
	return context.Cause(ctx)
}

// acknowledge counts a record. A timed one is the first of its cohort.
func (p *producer) acknowledge(r *kgo.Record, c *cohort, timed bool) {
	if timed {
		p.acks.observe(time.Since(c.sent))
	}
	c.unacknowledged.Add(-1)
	p.acks.count(r.Value)
	if p.stamper != nil {
		p.stamper.transit.acknowledge(stampOf(r.Value), r.Partition)
	}
}

func (p *producer) record(n int64) *kgo.Record {
	r := &kgo.Record{Value: p.Values[n%int64(len(p.Values))]}
	if p.Keyed {
		r.Key = strconv.AppendInt(append(make([]byte, 0, 16), "key-"...), n, 10)
	}
	if p.stamper != nil {
		r.Value = p.stamper.stamp(p.first, r.Value)
	}
	return r
}
