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
	return o.run(ctx, &m, o.producers(&m, nil))
}

// producer sends every nth record of the load.
type producer struct {
	Options
	first, step int64
	acks        *meter
	stamp       func(value []byte) []byte // nil sends values unchanged
}

func (o Options) producers(acks *meter, stamp func([]byte) []byte) []worker {
	workers := make([]worker, max(o.Clients, 1))
	for i := range workers {
		workers[i] = (&producer{o, int64(i), int64(len(workers)), acks, stamp}).send
	}
	return workers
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
	count := func(r *kgo.Record, err error) {
		if err != nil {
			fail(err)
			return
		}
		p.acks.count(r.Value)
		if p.Sync {
			acked <- struct{}{}
		}
	}
	start := time.Now()
	for n := p.first; ctx.Err() == nil && (p.Records == 0 || n < p.Records); n += p.step {
		if p.Rate > 0 {
			due := start.Add(time.Duration(float64(n) / float64(p.Rate) * float64(time.Second)))
			if wait := time.Until(due); wait > 0 && !pause(ctx, wait) {
				break
			}
		}
		promise := count
		if p.Sync || p.Rate > 0 || n/p.step%sampleEvery == 0 {
			sent := time.Now()
			promise = func(r *kgo.Record, err error) {
				p.acks.observe(time.Since(sent))
				count(r, err)
			}
		}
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

func (p *producer) record(n int64) *kgo.Record {
	r := &kgo.Record{Value: p.Values[n%int64(len(p.Values))]}
	if p.Keyed {
		r.Key = strconv.AppendInt(append(make([]byte, 0, 16), "key-"...), n, 10)
	}
	if p.stamp != nil {
		r.Value = p.stamp(r.Value)
	}
	return r
}
