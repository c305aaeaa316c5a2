package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// transactions sends records as fast as the client can and commits them every Commit, or every PerCommit
// records. The latency is that of the commit alone: from the last acknowledgement until the transaction is
// over for the client. Who ends more transactions has more to do meanwhile, and his files grow faster: latencies are
// held against each other with Every, which gives both systems as many.
func transactions(o loadOptions) (loadResult, error) {
	cl, err := o.producer(kgo.TransactionalID(o.Topic), kgo.TransactionTimeout(time.Minute))
	if err != nil {
		return loadResult{}, err
	}
	defer cl.Close()
	var committed atomic.Int64
	values, warm := o.values(), time.Now()
	due := warm
	for time.Since(warm) < o.Warm {
		o.await(&due)
		if _, err := o.transaction(cl, values, &committed); err != nil {
			return loadResult{}, err
		}
	}
	s, err := o.begin(&committed)
	if err != nil {
		return loadResult{}, err
	}
	var took []float64
	for time.Since(s.begun) < o.Spell {
		o.await(&due)
		ms, err := o.transaction(cl, values, &committed)
		if err != nil {
			return loadResult{}, err
		}
		took = append(took, ms)
	}
	r, err := s.end()
	slices.Sort(took)
	r.P50, r.P99, r.P999 = quantile(took, 0.5), quantile(took, 0.99), quantile(took, 0.999)
	return r, err
}

// await returns when the next transaction is due. One that is late puts off those behind it: what was missed is
// not made up for.
func (o loadOptions) await(due *time.Time) {
	time.Sleep(time.Until(*due))
	*due = time.Now().Add(o.Every)
}

// transaction is one of them, and its commit in milliseconds.
func (o loadOptions) transaction(cl *kgo.Client, values [][]byte, committed *atomic.Int64) (float64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := cl.BeginTransaction(); err != nil {
		return 0, err
	}
	began, n := time.Now(), int64(0)
	var failed atomic.Pointer[error]
	for (o.PerCommit == 0 || n < o.PerCommit) && (o.Commit == 0 || time.Since(began) < o.Commit) {
		cl.Produce(ctx, &kgo.Record{Value: values[n%int64(len(values))]}, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.CompareAndSwap(nil, &err)
			}
		})
		n++
	}
	if err := cl.Flush(ctx); err != nil {
		return 0, err
	}
	if err := failed.Load(); err != nil {
		return 0, *err
	}
	acked := time.Now()
	err := cl.EndTransaction(ctx, kgo.TryCommit)
	committed.Add(n)
	return time.Since(acked).Seconds() * 1e3, err
}

// setTransactionLog gives the coordinators' topic the durability of a mode. The topic is made by the first
// transaction.
func (s *system) setTransactionLog(config map[string]string) error {
	const name = "__transaction_state"
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(s.addresses(), ",")...), kgo.TransactionalID("bench"))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, _, err = cl.ProducerID(ctx)
	cl.Close()
	if err != nil {
		return fmt.Errorf("%s: first transactional id: %w", s.name, err)
	}
	var alter []kadm.AlterConfig
	for k, v := range config {
		alter = append(alter, kadm.AlterConfig{Name: k, Value: &v})
	}
	if len(alter) == 0 {
		return nil
	}
	return s.administer(func(ctx context.Context, admin *kadm.Client) error {
		answers, err := admin.AlterTopicConfigs(ctx, alter, name)
		for _, a := range answers {
			err = errors.Join(err, a.Err)
		}
		return err
	})
}
