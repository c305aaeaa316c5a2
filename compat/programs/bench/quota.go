package main

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	quotaClientID = "limited"
	quotaRate     = 5 << 20
	// The warm-up outlasts the burst of 11 windows, and the measurement covers several of Kafka's throttle cycles.
	quotaWarm, quotaSpell = 12 * time.Second, 33 * time.Second
)

// quotaCase measures how closely byte quotas hold. Two producers share one quota. Two consumers share another of the
// same size, and each reads the whole topic, so that they are always behind.
type quotaCase struct{}

func (quotaCase) key() string { return "byte quota of 5 MiB/s" }
func (quotaCase) size() int   { return 1 }

func (c quotaCase) run(t *table, systems []*system, s settings) error {
	produceErrors, fetchErrors := make([][]float64, len(systems)), make([][]float64, len(systems))
	for turn := range s.pairs * len(systems) {
		i := turn % len(systems)
		sys := systems[i]
		if err := sys.setByteQuotas(false); err != nil {
			return err
		}
		err := sys.withTopic(6, nil, func(topic string) error {
			produced, fetched, err := measureQuota(loadOptions{Address: sys.addresses(), Topic: topic, Size: 1024, Linger: 5 * time.Millisecond})
			progress("%s, %s: produced %.0f B/s, fetched %.0f B/s", c.key(), sys.name, produced, fetched)
			produceErrors[i] = append(produceErrors[i], 100*math.Abs(produced/quotaRate-1))
			fetchErrors[i] = append(fetchErrors[i], 100*math.Abs(fetched/quotaRate-1))
			return err
		})
		if err = errors.Join(err, sys.setByteQuotas(true)); err != nil {
			return err
		}
	}
	deviation := line{what: "deviation %", format: "%.1f", less: true}.bound(10)
	t.add(c.key()+", produce", strict.name, unsynced.name, deviation, produceErrors)
	t.add(c.key()+", consume", strict.name, unsynced.name, deviation, fetchErrors)
	return nil
}

func (s *system) setByteQuotas(remove bool) error {
	return s.administer(func(ctx context.Context, admin *kadm.Client) error {
		results, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new(quotaClientID)}},
			Ops: []kadm.AlterClientQuotaOp{
				{Key: "producer_byte_rate", Value: quotaRate, Remove: remove}, {Key: "consumer_byte_rate", Value: quotaRate, Remove: remove},
			},
		}})
		if err != nil {
			return err
		}
		return results[0].Err
	})
}

// measureQuota returns the bytes of record values per second.
func measureQuota(o loadOptions) (produceRate, fetchRate float64, err error) {
	ctx, stop := context.WithCancelCause(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop(nil)
	var produced, fetched atomic.Int64
	count := func(total *atomic.Int64, records int, err error) {
		if total.Add(int64(records * o.Size)); err != nil {
			stop(err)
		}
	}
	for range 2 {
		cl, err := o.producer(kgo.ClientID(quotaClientID), kgo.MaxBufferedRecords(1000))
		if err != nil {
			return 0, 0, err
		}
		running.Go(func() {
			defer cl.Close()
			for value := make([]byte, o.Size); ctx.Err() == nil; {
				cl.Produce(ctx, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) { count(&produced, 1, err) })
			}
		})
		// A throttled request delays all of a client's requests to that broker, so the consumer is a separate client.
		consumer, err := o.newClient(kgo.ClientID(quotaClientID), kgo.ConsumeTopics(o.Topic))
		if err != nil {
			return 0, 0, err
		}
		running.Go(func() {
			defer consumer.Close()
			for ctx.Err() == nil {
				fetches := consumer.PollFetches(ctx)
				count(&fetched, fetches.NumRecords(), fetches.Err())
			}
		})
	}
	time.Sleep(quotaWarm)
	produced.Store(0)
	fetched.Store(0)
	start := time.Now()
	time.Sleep(quotaSpell)
	seconds := time.Since(start).Seconds()
	return float64(produced.Load()) / seconds, float64(fetched.Load()) / seconds, context.Cause(ctx)
}
