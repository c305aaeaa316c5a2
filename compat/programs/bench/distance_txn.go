package main

import (
	"cmp"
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

// remoteTransactions runs transactions of one record back to back, and times each as a whole. The coordinator is never the
// partition's leader or the group's coordinator, because chance would otherwise decide the number of round trips.
func remoteTransactions(o loadOptions) (loadResult, error) {
	ctx, cancel := context.WithTimeout(context.Background(), o.Warm+o.Spell+givenUp)
	defer cancel()
	w, err := o.newTransactor(ctx)
	if err != nil {
		return loadResult{}, err
	}
	defer w.client.Close()

	value := o.values()[0]
	var committed atomic.Int64
	repeat := func(d time.Duration) (took []float64, err error) {
		for began := time.Now(); len(took) == 0 || time.Since(began) < d; {
			start := time.Now()
			if err := w.transact(ctx, value); err != nil {
				return nil, err
			}
			committed.Add(1)
			took = append(took, time.Since(start).Seconds()*1e3)
		}
		return took, nil
	}
	if _, err := repeat(o.Warm); err != nil {
		return loadResult{}, err
	}

	s, err := o.begin(&committed)
	if err != nil {
		return loadResult{}, err
	}
	took, err := repeat(o.Spell)
	r, endErr := s.end()
	slices.Sort(took)
	r.P50 = quantile(took, 0.5)
	r.P99 = quantile(took, 0.99)
	return r, errors.Join(err, endErr)
}

// transactor is the client of remoteTransactions.
type transactor struct {
	client *kgo.Client
	// session consumes a backlog in the client's own topic. It is nil in a load without offsets.
	session *kgo.GroupTransactSession
}

func (o loadOptions) newTransactor(ctx context.Context) (*transactor, error) {
	client, err := o.newClient()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)

	at, err := o.awaitLeaders()
	if err != nil {
		return nil, err
	}
	id, coordinator, err := nameAwayFrom(ctx, admin.FindTxnCoordinators, o.Topic, at[0])
	if err != nil {
		return nil, err
	}
	opts := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(o.Address, ",")...), kgo.TransactionalID(id), kgo.DefaultProduceTopic(o.Topic),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	if !o.Offsets {
		producer, err := kgo.NewClient(opts...)
		return &transactor{client: producer}, err
	}

	group, _, err := nameAwayFrom(ctx, admin.FindGroupCoordinators, o.Topic, coordinator)
	if err != nil {
		return nil, err
	}
	o.Records = 2000 // Each transaction also adds one.
	o.Linger = 5 * time.Millisecond
	if _, err := fill(o); err != nil {
		return nil, err
	}
	session, err := kgo.NewGroupTransactSession(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics(o.Topic))...)
	if err != nil {
		return nil, err
	}
	return &transactor{client: session.Client(), session: session}, nil
}

// nameAwayFrom returns a name whose coordinator is not the broker at an address, and the address of that coordinator.
func nameAwayFrom(ctx context.Context, find func(context.Context, ...string) kadm.FindCoordinatorResponses, prefix, avoid string) (name, address string, err error) {
	for n := 0; ctx.Err() == nil; n++ {
		name = fmt.Sprint(prefix, "-", n)
		found := find(ctx, name)[name]
		address = fmt.Sprint(found.Host, ":", found.Port)
		err = found.Err
		if err == nil && address != avoid {
			return name, address, nil
		}
		time.Sleep(probeBackoff) // The first request creates the coordinators' topic.
	}
	return "", "", fmt.Errorf("find a coordinator other than %s: %w", avoid, cmp.Or(err, ctx.Err()))
}

func (w *transactor) transact(ctx context.Context, value []byte) error {
	begin := w.client.BeginTransaction
	if w.session != nil {
		begin = w.session.Begin
		if err := w.session.PollRecords(ctx, 1).Err(); err != nil {
			return err
		}
	}

	if err := begin(); err != nil {
		return err
	}
	if err := w.client.ProduceSync(ctx, &kgo.Record{Value: value}).FirstErr(); err != nil {
		return err
	}
	if w.session == nil {
		return w.client.EndTransaction(ctx, kgo.TryCommit)
	}

	committed, err := w.session.End(ctx, kgo.TryCommit)
	if err == nil && !committed {
		return errors.New("a rebalance aborted the transaction")
	}
	return err
}
