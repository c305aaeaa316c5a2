package lookup

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/segment"
)

// ErrStoreFailed is a segment.ErrUnavailable that is not the fault of one object. A search skips all remaining objects,
// because each of them would take as long to fail.
var ErrStoreFailed = fmt.Errorf("%w", segment.ErrUnavailable)

// Group stands for consecutive segments in object storage, so that a search loads their list only if it reaches them.
type Group struct {
	Base, Next      kafkaproto.Offset
	NewestTimestamp int64
	// Segments ascend. The last one may reach beyond Next.
	Segments func() ([]Segment, error)
}

// tiered is a Log whose first records may be in object storage.
type tiered interface {
	// Tiers returns the groups below the local segments and those segments, as of one moment.
	Tiers() ([]Group, []Segment)
}

// Chunked is a Segment whose batches are downloaded in chunks.
type Chunked interface {
	Segment
	// ChunkAt returns the offsets of the chunk that holds a position, without downloading it.
	ChunkAt(pos int64) (ask.Range, error)
	// Header returns the header of the batch at pos.
	Header(pos int64) (batch.Header, error)
}

func tiers(l Log) ([]Group, []Segment) {
	if t, ok := l.(tiered); ok {
		return t.Tiers()
	}
	return nil, l.Segments()
}

// segmentsAround returns the segments of the tier that holds off, and where that tier ends.
func segmentsAround(l Log, off kafkaproto.Offset) (segs []Segment, end kafkaproto.Offset, err error) {
	groups, local := tiers(l)
	if i := slices.IndexFunc(groups, func(g Group) bool { return off < g.Next }); i >= 0 {
		segs, err = groups[i].Segments()
		return segs, groups[i].Next, err
	}
	return local, math.MaxInt64, nil
}

// group searches the part of [lo, hi) that lies in a group.
func (s *search) group(g Group) error {
	from := max(s.lo, g.Base)
	if from >= s.hi {
		return nil
	}
	if s.q.FromMs > 0 && g.NewestTimestamp < s.q.FromMs {
		s.cover(&s.out.Indexed, from)
		return nil
	}
	segs, err := loaded(s.q, g.Segments)
	if err != nil {
		return s.settle(from, err)
	}
	return s.through(segs, from)
}

// settle takes the result of searching down to from. It reports what is unavailable as skipped.
func (s *search) settle(from kafkaproto.Offset, err error) error {
	if errors.Is(err, ErrStoreFailed) {
		from = s.lo
	}
	switch {
	case errors.Is(err, segment.ErrUnavailable):
		s.out.Skipped, s.hi = append(s.out.Skipped, unread(ask.Range{From: from, To: s.hi}, err)), from
		s.pause()
	case errors.Is(err, errNoTime):
		s.done, s.out.Unfinished = true, true
	default:
		return err
	}
	return nil
}

// ruledOut reports whether the index of a remote segment has no batch with the value. Asking that first saves the
// downloads that find the bounds of the search.
func (s *search) ruledOut(seg Segment) (bool, error) {
	if _, remote := seg.(Chunked); !remote {
		return false, nil
	}
	idx := seg.Index(s.q.Field)
	if idx == nil {
		return false, nil
	}
	found, err := s.positions(idx, nil, math.MaxUint32, 1)
	if interrupted(err) {
		return false, err
	}
	pos, _ := idx.Reach()
	return err == nil && len(found) == 0 && pos >= seg.Size(), nil
}
