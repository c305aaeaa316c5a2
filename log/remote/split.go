package remote

import (
	"context"
	"errors"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/segment"
)

// AbortSplit returns a copy of a manifest for a log that loses everything after the manifest's end. The transactions that
// are split there become aborted. A reader takes the outcome from an object's own table, so each tiered object with their
// records is copied under a new name, without its key index. The caller names and writes the result.
func AbortSplit(ctx context.Context, store bucket.Store, m *bucket.Manifest, name func() bucket.Name) (*bucket.Manifest, error) {
	next := *m
	next.Objects, next.Crossing = slices.Clone(m.Objects), slices.Clone(m.Crossing)
	var aborted []segment.AbortedTxn
	for n, c := range m.Crossing {
		if c.Split() {
			next.Crossing[n].Committed = false
			aborted = append(aborted, segment.AbortedTxn{
				ProducerID: c.Producer, FirstOffset: c.First, LastOffset: m.End + kafkaproto.Offset(n), LastStable: c.First,
			})
		}
	}
	for n, o := range m.Objects {
		if m.State != bucket.Tiered || len(overlapping(aborted, o.Base, o.Next)) == 0 {
			continue
		}
		in, err := MergeInput(ctx, store, m.Partition, []bucket.Object{o})
		if errors.Is(err, bucket.ErrNotFound) { // no reader gets its records
			continue
		}
		if err == nil {
			in.Aborted = append(in.Aborted, aborted...)
			next.Objects[n], err = PutObject(ctx, store, m.Partition, name(), in)
		}
		if err != nil {
			return nil, err
		}
	}
	return &next, nil
}

// SettleCrossing replaces objects with copies in which the transactions that cross their end need no markers. A committed
// batch leaves its transaction, and an aborted one loses its records. The copies have no key index.
func SettleCrossing(
	ctx context.Context, store bucket.Store, p bucket.Partition, objects []bucket.Object, crossing []bucket.Crossing, name func() bucket.Name,
) error {
	for n, o := range objects {
		if !slices.ContainsFunc(crossing, func(c bucket.Crossing) bool { return c.First < o.Next }) {
			continue
		}

		in, err := MergeInput(ctx, store, p, []bucket.Object{o})
		if err != nil {
			return err
		}
		if objects[n], err = PutObject(ctx, store, p, name(), in.settled(crossing)); err != nil {
			return err
		}
	}
	return nil
}

func (in Input) settled(crossing []bucket.Crossing) Input {
	byProducer := make(map[kafkaproto.ProducerID]bucket.Crossing)
	for _, c := range crossing {
		byProducer[c.Producer] = c
	}

	in.Aborted = slices.DeleteFunc(in.Aborted, func(a segment.AbortedTxn) bool {
		c, crosses := byProducer[a.ProducerID]
		return crosses && a.LastOffset >= c.First
	})

	scan := in.Scan
	in.Scan = func(visit func(batch.Batch) error) error {
		return scan(func(b batch.Batch) error {
			c, crosses := byProducer[b.ProducerID()]
			if !crosses || !b.IsTransactional() || b.IsControl() || b.LastOffset() < c.First {
				return visit(b)
			}
			if c.Committed {
				b.ClearTransactional()
				return visit(b)
			}

			empty := batch.Filler(b.BaseOffset(), int32(b.LastOffset()-b.BaseOffset()))
			empty.SetLeaderEpoch(b.LeaderEpoch())
			return visit(empty)
		})
	}
	return in
}
