package remote

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

// Lost is what the caller knows of a lost manifest. All fields are optional.
type Lost struct {
	// Earlier is an older manifest. Its objects are not downloaded, and its log start applies.
	Earlier *bucket.Manifest
	// Start and End are the offsets to cover. With an End of 0, the manifest covers what the objects have.
	Start, End kafkaproto.Offset
	// EpochAt returns the leader epoch of an offset, or kafkaproto.NoEpoch. Objects with other epochs are left out.
	EpochAt func(kafkaproto.Offset) kafkaproto.LeaderEpoch
}

// Rebuild returns a manifest of the partition's intact data objects, and writes nothing. The caller sets its Name and
// State. Offsets that no intact object has become entries for which IsGap is true, and which the caller must name. The
// manifest has no objects if none is intact and lost.End is 0.
//
// Objects can overlap, because merges and deposed leaders leave garbage. Rebuild covers as many offsets as it can, and
// prefers the newest objects.
func (x *Inspector) Rebuild(ctx context.Context, lost Lost) (*bucket.Manifest, error) {
	earlier := cmp.Or(lost.Earlier, new(bucket.Manifest))
	intact, candidates, err := x.Inspect(ctx, earlier.Objects)
	if err != nil {
		return nil, err
	}
	byName := make(map[bucket.Name]*Inspected, len(intact))
	for _, in := range intact {
		if lost.EpochAt == nil || !in.Contradicts(lost.EpochAt) {
			byName[in.Name], candidates = in, append(candidates, in.Object)
		}
	}
	start := max(lost.Start, earlier.LogStart)
	candidates = slices.DeleteFunc(candidates, func(o bucket.Object) bool {
		return o.Next <= start || lost.End > 0 && o.Next > lost.End || lost.EpochAt == nil && overwritten(o, intact)
	})
	if lost.End == 0 && len(earlier.Objects) == 0 && len(candidates) > 0 {
		start = max(start, slices.MinFunc(candidates, func(a, b bucket.Object) int { return cmp.Compare(a.Base, b.Base) }).Base)
	}
	m := &bucket.Manifest{Partition: x.Partition, LogStart: start, End: max(lost.End, earlier.End), WrittenMs: earlier.WrittenMs}
	if m.Objects = chain(candidates, start, m.End); len(m.Objects) > 0 {
		m.End = m.Objects[len(m.Objects)-1].Next
	}
	m.LogStart, m.Epochs = min(m.LogStart, m.End), slices.Clone(earlier.Epochs)
	for _, o := range m.Objects {
		m.WrittenMs = max(m.WrittenMs, o.WrittenMs)
		if in := byName[o.Name]; in != nil {
			for _, e := range in.Epochs {
				m.Epochs = appendEpoch(m.Epochs, e)
			}
		}
	}
	m.Crossing = crossing(earlier, m.Objects, byName)
	return m, nil
}

// Contradicts reports whether the object's last batch has another leader epoch than a log has there.
func (in *Inspected) Contradicts(epochAt func(kafkaproto.Offset) kafkaproto.LeaderEpoch) bool {
	if len(in.Epochs) == 0 {
		return false
	}
	theirs := epochAt(in.last)
	return theirs != kafkaproto.NoEpoch && theirs != in.Epochs[len(in.Epochs)-1].Epoch
}

// overwritten reports whether an object has offsets that a later leader has written, as after a restore or a recovery.
func overwritten(o bucket.Object, all []*Inspected) bool {
	return o.Name.Term > 0 && slices.ContainsFunc(all, func(in *Inspected) bool {
		return in.Name.Term > o.Name.Term && slices.ContainsFunc(in.Epochs, func(e bucket.Epoch) bool {
			return uint64(e.Epoch) > o.Name.Term && uint64(e.Epoch) <= in.Name.Term && e.Start < o.Next
		})
	})
}

// chain returns consecutive objects and gaps from start to at least end, with as many offsets in objects as possible.
func chain(candidates []bucket.Object, start, end kafkaproto.Offset) (objects []bucket.Object) {
	type link struct {
		covered kafkaproto.Offset
		last    bucket.Object
	}
	bounds, ending := []kafkaproto.Offset{start, max(start, end)}, map[kafkaproto.Offset][]bucket.Object{}
	slices.SortFunc(candidates, func(a, b bucket.Object) int { return a.Name.Compare(b.Name) })
	for _, o := range candidates {
		bounds, ending[o.Next] = append(bounds, max(o.Base, start), o.Next), append(ending[o.Next], o)
	}
	slices.Sort(bounds)
	bounds = slices.Compact(bounds)
	best, last := map[kafkaproto.Offset]link{}, max(start, end)
	for i, at := range bounds[1:] {
		before := best[bounds[i]]
		l := link{before.covered, bucket.Gap(bucket.Name{}, bounds[i], at, math.MaxInt64, 0)}
		if before.last.IsGap() {
			l.last.Base, l.last.MaxTimestampAt = before.last.Base, before.last.Base
		}
		for _, o := range ending[at] {
			if from := max(o.Base, start); best[from].covered+at-from >= l.covered {
				l = link{best[from].covered + at - from, o}
			}
		}
		if best[at] = l; at > last && l.covered > best[last].covered {
			last = at
		}
	}
	for at := last; at > start; at = best[at].last.Base {
		objects = append(objects, best[at].last)
	}
	slices.Reverse(objects)
	return objects
}

// crossing returns the transactions that are open after the last object.
func crossing(earlier *bucket.Manifest, objects []bucket.Object, byName map[bucket.Name]*Inspected) []bucket.Crossing {
	open := make(map[kafkaproto.ProducerID]bucket.Crossing)
	for _, c := range earlier.Crossing {
		open[c.Producer] = c
	}
	for _, o := range objects {
		in := byName[o.Name]
		if o.Next <= earlier.End {
			continue
		}
		if in == nil { // a gap may have had their markers
			clear(open)
			continue
		}
		maps.DeleteFunc(open, func(id kafkaproto.ProducerID, _ bucket.Crossing) bool { return in.ended[id] })
		for id, c := range in.open {
			open[id] = cmp.Or(open[id], c)
		}
		for id, c := range open {
			c.Committed = !slices.Contains(in.aborted, id)
			open[id] = c
		}
	}
	return slices.SortedFunc(maps.Values(open), func(a, b bucket.Crossing) int { return cmp.Compare(a.Producer, b.Producer) })
}
