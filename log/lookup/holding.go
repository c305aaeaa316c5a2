package lookup

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
)

// Holding gives the batches in [from, to) that may hold one of the values in a field, ascending, by the index of
// the segment that has the record at from. known is false when there is no index, it cannot be used, or it names
// more than most of them; to is how far the answer goes either way.
func Holding(l Log, f keyindex.Field, values [][]byte, from kafkaproto.Offset, most int) (
	batches []ask.Range, to kafkaproto.Offset, known bool,
) {
	segs := l.Segments()
	i := slices.IndexFunc(segs, func(s Segment) bool { return s.Next() > from })
	if i < 0 {
		return nil, from, false
	}
	seg := segs[i]
	idx := seg.Index(f)
	if idx == nil {
		return nil, seg.Next(), false
	}
	pos, to := idx.Reach()
	if to <= from {
		return nil, seg.Next(), false
	}
	floor, err := seg.Seek(max(from, seg.Base()))
	if err != nil {
		return nil, to, false
	}
	var at []uint32
	for _, v := range values {
		limit := uint32(min(pos, 1<<32-1))
		for full := true; full; {
			before := len(at)
			if at, err = idx.Find(at, f.Hash(v), limit, page); err != nil || len(at) > most {
				return nil, to, false
			}
			if full = len(at) == before+page && int64(at[len(at)-1]) > floor; full {
				limit = at[len(at)-1]
			}
		}
	}
	slices.Sort(at)
	for _, p := range slices.Compact(at) {
		if int64(p) < floor {
			continue
		}
		h, err := headerAt(seg, int64(p))
		if err != nil {
			return nil, to, false // who reads the records finds out what is wrong
		}
		batches = append(batches, ask.Range{From: h.BaseOffset, To: h.NextOffset()})
	}
	return batches, to, true
}

// headerReader is a Segment that can read a batch's header without its records.
type headerReader interface {
	Header(pos int64) (batch.Header, error)
}

func headerAt(seg Segment, pos int64) (batch.Header, error) {
	if r, ok := seg.(headerReader); ok {
		return r.Header(pos)
	}
	b, err := seg.Batch(pos, nil)
	if err != nil {
		return batch.Header{}, err
	}
	return b.Header(), nil
}
