package tiering

import (
	"context"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/store"
)

// held returns the first bad object of which the log has records.
func held(l *store.Log, bad []bucket.Object) (bucket.Object, bool) {
	start := l.LocalStart()
	if i := slices.IndexFunc(bad, func(o bucket.Object) bool { return o.Next > start }); i >= 0 {
		return bad[i], true
	}
	return bucket.Object{}, false
}

// marked returns the names of the objects that the committed manifest marks as bad.
func (c *Confirmer) marked(l *store.Log) (names []bucket.Name) {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.byLog[l]; r != nil {
		for _, o := range r.bad[:min(len(r.bad), maxBad)] {
			names = append(names, o.Name)
		}
	}
	return names
}

// supply uploads the replica's records of bad objects, for the leader to copy (T9). The names have term 0, which no leader
// uses, and a random counter. It does not repeat an upload that is still in the bucket, and reports whether all are there.
func (c *Confirmer) supply(ctx context.Context, r *replica, bad []bucket.Object) (bool, error) {
	l := r.log
	if _, ok := held(l, bad); !ok || l.Config().Tiering.CopyDisabled || c.o.Level() < feature.Level7 {
		r.supplied = nil
		return !ok, nil
	}
	for _, o := range bad {
		for at := max(o.Base, l.LocalStart()); at < o.Next; {
			next, err := c.supplyFrom(ctx, r, at, o.Next)
			if err != nil {
				return false, fmt.Errorf("upload offsets %d to %d: %w", at, o.Next-1, err)
			}
			at = next
		}
	}
	return true, nil
}

// supplyFrom makes sure that one object has the records from an offset on, and returns its end.
func (c *Confirmer) supplyFrom(ctx context.Context, r *replica, at, limit kafkaproto.Offset) (kafkaproto.Offset, error) {
	l := r.log
	if i := slices.IndexFunc(r.supplied, func(o bucket.Object) bool { return o.Base <= at && at < o.Next }); i >= 0 {
		if _, err := remote.ReadAborted(ctx, c.requests, prefixOf(l), r.supplied[i]); !remote.IsBad(err) {
			return r.supplied[i].Next, err
		}
		r.supplied = slices.Delete(r.supplied, i, i+1)
	}
	u, err := l.Uploadable(at, limit, min(int64(l.Config().SegmentBytes), maxObjectBytes), nil)
	if err != nil {
		return 0, err
	}
	if u.Next <= at {
		return 0, store.ErrNotLocal
	}
	c.mu.Lock()
	name := bucket.Name{Counter: max(c.random.Uint64(), 1)}
	c.mu.Unlock()
	o, err := remote.PutObject(ctx, c.requests, prefixOf(l), name, remote.Input{Base: u.Base, Next: u.Next, Scan: u.Scan, Aborted: u.Aborted})
	if err == nil {
		r.supplied = append(r.supplied, o)
	}
	return o.Next, err
}

func prefixOf(l *store.Log) bucket.Partition {
	return bucket.Partition{Topic: l.ID().Topic, Index: l.ID().Partition}
}
