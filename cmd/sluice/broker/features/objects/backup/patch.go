package backup

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/segment"
)

// patch is an object that a restore writes where two manifests do not adjoin. It covers the offsets from base to before next.
// If those are equal, it instead rewrites the earlier objects so that the crossing transactions need no markers.
type patch struct {
	base, next kafkaproto.Offset
	// source has those records, and earlier ones. It is nil if they were deleted before their upload.
	source *bucket.Object
	// crossing are the transactions that cross base, and epoch is the leader epoch there. Only a patch without a source
	// has them.
	crossing []bucket.Crossing
	epoch    kafkaproto.LeaderEpoch
}

// isHole reports whether the patch stands for records that no object has.
func (p patch) isHole() bool { return p.source == nil && p.base < p.next }

// writePatches returns a copy of a manifest in which the entries of the patches have objects.
func writePatches(ctx context.Context, store bucket.Store, m *bucket.Manifest, patches []patch, name func() bucket.Name) (*bucket.Manifest, error) {
	next := *m
	next.Objects = slices.Clone(m.Objects)
	for _, p := range patches {
		at := endingAfter(next.Objects, p.base)
		if p.base == p.next {
			if err := remote.SettleCrossing(ctx, store, m.Partition, next.Objects[:at], p.crossing, name); err != nil {
				return nil, err
			}
			continue
		}

		in, err := p.input(ctx, store, m, next.Objects[at-1])
		if err != nil {
			return nil, err
		}
		if next.Objects[at], err = remote.PutObject(ctx, store, m.Partition, name(), in); err != nil {
			return nil, err
		}
	}
	return &next, nil
}

// input returns the content of the patch, which follows the object previous.
func (p patch) input(ctx context.Context, store bucket.Store, m *bucket.Manifest, previous bucket.Object) (remote.Input, error) {
	if p.source != nil {
		in, err := remote.MergeInput(ctx, store, m.Partition, []bucket.Object{*p.source})
		return in.Between(p.base, p.next), err
	}

	before, err := remote.MergeInput(ctx, store, m.Partition, []bucket.Object{previous})
	if err != nil {
		return remote.Input{}, err
	}
	batches := p.fill(p.markers(before.Aborted, previous.WrittenMs))
	scan := func(visit func(batch.Batch) error) error {
		for _, b := range batches {
			if err := visit(b); err != nil {
				return err
			}
		}
		return nil
	}
	return remote.Input{
		Base: p.base, Next: p.next, Scan: scan, Aborted: before.Aborted,
		FirstWrittenMs: previous.WrittenMs, WrittenMs: previous.WrittenMs,
	}, nil
}

// markers ends the crossing transactions, whose own markers may be among the deleted records. An abort keeps its offset,
// which the tables of the objects state. A commit takes a free one, because a second commit marker changes nothing.
func (p patch) markers(aborted []segment.AbortedTxn, timeMs int64) map[kafkaproto.Offset]batch.Batch {
	markers := make(map[kafkaproto.Offset]batch.Batch)
	for _, c := range p.crossing {
		at := slices.IndexFunc(aborted, func(a segment.AbortedTxn) bool { return a.ProducerID == c.Producer && a.LastOffset >= p.base })
		if !c.Committed && at >= 0 && aborted[at].LastOffset < p.next {
			markers[aborted[at].LastOffset] = batch.Control(batch.Abort, 0, c.Producer, c.Epoch, timeMs)
		}
	}

	free := p.base
	for _, c := range p.crossing {
		for markers[free] != nil {
			free++
		}
		if c.Committed {
			markers[free] = batch.Control(batch.Commit, 0, c.Producer, c.Epoch, timeMs)
		}
	}
	return markers
}

// fill puts batches without records between the markers, so that a mirror finds no gap in the offsets.
func (p patch) fill(markers map[kafkaproto.Offset]batch.Batch) (batches []batch.Batch) {
	at := p.base
	for _, offset := range append(slices.Sorted(maps.Keys(markers)), p.next) {
		for at < offset {
			count := min(offset-at, math.MaxInt32)
			batches = append(batches, batch.Filler(at, int32(count-1)))
			at += count
		}
		if marker := markers[offset]; marker != nil {
			marker.SetBaseOffset(offset)
			batches = append(batches, marker)
			at++
		}
	}

	for _, b := range batches {
		b.SetLeaderEpoch(p.epoch)
	}
	return batches
}
