package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const dueHeader = "due"

// delayCase measures delayed delivery, which Kafka does not have.
type delayCase struct{ benchCase }

func newDelayCase() delayCase {
	return delayCase{benchCase{
		"1,000,000 delayed records, due in random order over 50 s", 1, strict, mode{},
		loadOptions{
			Kind: "delay", Partitions: 1, Size: 100, Records: 1_000_000, BatchBytes: 16 << 10,
			Linger: 5 * time.Millisecond, Warm: 20 * time.Second, Spell: 50 * time.Second,
		},
		[]line{
			line{what: "growth of the live heap, MB", of: func(r loadResult) float64 { return r.HeapMB }, format: "%.1f", less: true}.bound(64),
			{what: "p50 ms late", of: median.of, format: "%.1f", less: true},
			line{what: "p99 ms late", of: tail.of, format: "%.1f", less: true}.bound(100),
		},
	}}
}

func (c delayCase) run(t *table, systems []*system, s settings) error {
	c.load.HTTP = systems[0].brokers[0].http
	return c.benchCase.run(t, systems[:1], s)
}

// consumeDelayed produces Records that become due after Warm, and measures how late one consumer receives them.
func consumeDelayed(o loadOptions) (r loadResult, err error) {
	before, err := liveHeapMB(o.HTTP)
	if err = errors.Join(err, o.configureGroup("share.auto.offset.reset", "earliest"), o.configureGroup("share.delay.header", dueHeader)); err != nil {
		return r, err
	}
	limited, cancel := context.WithTimeout(context.Background(), o.Warm+o.Spell+givenUp)
	defer cancel()
	ctx, fail := context.WithCancelCause(limited)
	defer fail(nil)
	if err := o.produceDelayed(ctx, fail); err != nil {
		return r, err
	}
	cl, err := o.shareConsumer(fail)
	if err != nil {
		return r, err
	}
	defer cl.Close()
	// The last record has no delay. Once it arrives, the broker tracks all others as pending.
	if first := cl.PollFetches(ctx); first.NumRecords() != 1 || len(first.Records()[0].Headers) != 0 {
		return r, errors.Join(fmt.Errorf("the records were not all pending within %s", o.Warm), first.Err())
	}
	pending, err := liveHeapMB(o.HTTP)
	if err != nil {
		return r, err
	}
	late := make([]float64, 0, o.Records)
	for int64(len(late)) < o.Records {
		fetches := cl.PollFetches(ctx)
		now := float64(time.Now().UnixMicro()) / 1e3
		if err := errors.Join(context.Cause(ctx), fetches.Err()); err != nil {
			return r, fmt.Errorf("after %d records: %w", len(late), err)
		}
		for record := range fetches.RecordsAll() {
			if record.DeliveryCount() > 1 {
				return r, fmt.Errorf("offset %d was delivered twice", record.Offset)
			}
			due, err := strconv.ParseFloat(string(record.Headers[0].Value), 64)
			if err != nil || now < due {
				return r, fmt.Errorf("offset %d is due at %s but arrived at %.0f", record.Offset, record.Headers[0].Value, now)
			}
			late = append(late, now-due)
		}
	}
	slices.Sort(late)
	return loadResult{
		Records: o.Records, Seconds: o.Spell.Seconds(), Bytes: o.Records * int64(o.Size), HeapMB: pending - before,
		P50: quantile(late, 0.5), P99: quantile(late, 0.99), P999: quantile(late, 0.999),
	}, nil
}

func (o loadOptions) produceDelayed(ctx context.Context, fail func(error)) error {
	cl, err := o.producer()
	if err != nil {
		return err
	}
	defer cl.Close()
	start, value, random := time.Now().Add(o.Warm).UnixMilli(), o.values()[0], rand.New(rand.NewPCG(1, 1))
	for range o.Records {
		due := strconv.AppendInt(nil, start+random.Int64N(o.Spell.Milliseconds()), 10)
		cl.Produce(ctx, &kgo.Record{Value: value, Headers: []kgo.RecordHeader{{Key: dueHeader, Value: due}}}, func(_ *kgo.Record, err error) {
			if err != nil {
				fail(err)
			}
		})
	}
	return errors.Join(cl.ProduceSync(ctx, &kgo.Record{Value: value}).FirstErr(), context.Cause(ctx))
}

// liveHeapMB returns a broker's heap after two garbage collections; the second empties its buffer pools.
func liveHeapMB(address string) (float64, error) {
	var profile []byte
	for range 2 {
		resp, err := http.Get("http://" + address + "/debug/pprof/heap?gc=1&debug=1")
		if err != nil {
			return 0, err
		}
		profile, err = io.ReadAll(resp.Body)
		if err = errors.Join(err, resp.Body.Close()); err != nil {
			return 0, err
		}
	}
	_, rest, _ := strings.Cut(string(profile), "# HeapAlloc = ")
	var bytes float64
	if _, err := fmt.Sscan(rest, &bytes); err != nil {
		return 0, fmt.Errorf("no HeapAlloc in the heap profile %.100q: %w", profile, err)
	}
	return bytes / 1e6, nil
}
