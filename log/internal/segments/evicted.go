package segments

import (
	"fmt"
	"math"
	"sort"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/segment"
)

// Remote is the objects of one manifest.
type Remote interface {
	// Info describes all objects together.
	Info() Info
	// Objects lists them. It may return a *segment.PendingError.
	Objects() (*Objects, error)
	// NewestAround returns the largest timestamp of the smallest range around an offset that is described in memory.
	// It starts no load.
	NewestAround(off kafkaproto.Offset) int64
}

// Objects is a list of objects that ascend without gaps.
type Objects struct {
	sources []Source
	records []lookup.Segment
}

// NewObjects returns a list that confines the failures of its objects.
func NewObjects(objects []Object) *Objects {
	o := &Objects{sources: make([]Source, len(objects)), records: make([]lookup.Segment, len(objects))}
	for i, object := range objects {
		o.sources[i] = remote{object}
		o.records[i] = o.sources[i].Records()
	}
	return o
}

// evicted is the offsets below the first local segment, which begins at next. remote may be nil.
type evicted struct {
	remote Remote
	next   kafkaproto.Offset
}

// covered describes the part that objects hold.
func (e *evicted) covered() Info {
	if e.remote == nil {
		return Info{MaxTimestamp: -1}
	}
	info := e.remote.Info()
	info.Base, info.Next = min(info.Base, e.next), min(info.Next, e.next)
	return info
}

// uncovered fails for offsets that are neither local nor in an object, so that no reader skips them.
func uncovered(from, to kafkaproto.Offset) error {
	return fmt.Errorf("%w: offsets %d to %d are not on this disk, and this broker knows of no object that holds them; "+
		"check sluice.remote.url", segment.ErrUnavailable, from, to-1)
}

// objects returns the list, and how many of its objects begin below the local segments.
func (e *evicted) objects() (*Objects, int, error) {
	o, err := e.remote.Objects()
	if err != nil {
		return nil, 0, confine(err)
	}
	return o, sort.Search(len(o.sources), func(i int) bool { return o.sources[i].Info().Base >= e.next }), nil
}

func (e *evicted) walk(from, to kafkaproto.Offset, since int64, visit func(Source) (bool, error)) (more bool, err error) {
	all := e.covered()
	if from < all.Base {
		return false, uncovered(from, all.Base)
	}
	if from < all.Next && all.MaxTimestamp >= since {
		o, n, err := e.objects()
		if err != nil {
			return false, err
		}
		for i := sort.Search(n, func(i int) bool { return o.sources[i].Info().Next > from }); i < n; i++ {
			if info := o.sources[i].Info(); info.Base >= to {
				break
			} else if info.MaxTimestamp < since {
				continue
			}
			if more, err := visit(o.sources[i]); err != nil || !more {
				return false, err
			}
		}
	}
	if all.Next < min(e.next, to) {
		return false, uncovered(max(from, all.Next), e.next)
	}
	return true, nil
}

// AnyTime makes WalkRemote ignore timestamps.
const AnyTime = math.MinInt64

// WalkRemote visits the objects that hold offsets in [from, to) below the local segments and have a timestamp of at
// least since, in order, until visit returns false or an error. The last object may overlap the local segments. It
// reports whether it reached the end, and fails with segment.ErrUnavailable at an offset that no object holds.
func (v *View) WalkRemote(from, to kafkaproto.Offset, since int64, visit func(Source) (more bool, err error)) (bool, error) {
	if !v.IsRemote(from) || from >= to {
		return true, nil
	}
	return v.remote.walk(from, to, since, visit)
}

// RemoteInfos describes the offsets below the local segments, of which there must be some. The last entry may overlap
// those segments. One entry stands for all objects if they cannot be listed, and the load of their list is returned.
// Offsets that no object holds have no size and the largest timestamp.
func (v *View) RemoteInfos() (infos []Info, pending *segment.PendingError) {
	e := v.remote
	all := e.covered()
	gap := func(from, to kafkaproto.Offset) {
		if from < to {
			infos = append(infos, Info{Base: from, Next: to, MaxTimestamp: math.MaxInt64, WrittenMs: -1})
		}
	}
	gap(0, all.Base)
	if all.Base < all.Next {
		o, n, err := e.objects()
		if pending = segment.AsPending(err); err != nil {
			infos = append(infos, e.remote.Info())
		}
		for i := range n {
			infos = append(infos, o.sources[i].Info())
		}
	}
	gap(all.Next, e.next)
	return infos, pending
}

// RemoteTotal describes all objects together, those that are also local included. It starts no load.
func (v *View) RemoteTotal() Info {
	if v.remote == nil || v.remote.remote == nil {
		return Info{}
	}
	return v.remote.remote.Info()
}

// NewestAround is Remote.NewestAround for an offset below the local segments, or -1.
func (v *View) NewestAround(off kafkaproto.Offset) int64 {
	if !v.IsRemote(off) || v.remote.remote == nil {
		return -1
	}
	return v.remote.remote.NewestAround(off)
}

// RemoteRecords returns the offsets below the local segments as package lookup searches them, ascending.
func (v *View) RemoteRecords() []lookup.Group {
	e := v.remote
	if e == nil {
		return nil
	}
	all := e.covered()
	groups := make([]lookup.Group, 0, 3)
	gap := func(from, to kafkaproto.Offset) {
		if from < to {
			groups = append(groups, lookup.Group{
				Base: from, Next: to, NewestTimestamp: math.MaxInt64,
				Segments: func() ([]lookup.Segment, error) { return nil, uncovered(from, to) },
			})
		}
	}
	gap(0, all.Base)
	if all.Base < all.Next {
		groups = append(groups, lookup.Group{
			Base: all.Base, Next: all.Next, NewestTimestamp: all.MaxTimestamp,
			Segments: func() ([]lookup.Segment, error) {
				o, n, err := e.objects()
				if err != nil {
					return nil, err
				}
				return o.records[:n], nil
			},
		})
	}
	gap(all.Next, e.next)
	return groups
}

// CompactedAfter returns the end of the last compacted local segment if that is after off, and otherwise 0. Each replica
// compacts on its own, so only from there on may its records follow those of another copy, which could have a value whose
// tombstone this one has lost. It may read batch headers.
func (v *View) CompactedAfter(off kafkaproto.Offset) kafkaproto.Offset {
	segs := v.Local()
	for n := len(segs) - 1; n > 0 && segs[n].BaseOffset() > off; n-- {
		if segment.Compacted(segs[n-1], segs[n].BaseOffset()) {
			return segs[n].BaseOffset()
		}
	}
	return 0
}
