package lookup

import (
	"cmp"
	"errors"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/segment"
)

// Candidates returns the batches in [from, to) that may hold one of the values in a field, ascending, by the index of the
// segment that has the record at from. known is false if there is no index, it cannot be used, or it names more than most
// of them; to is how far the result goes either way. If the index is being loaded it returns that load, and nothing
// is known. For a remote segment it returns chunks in place of batches.
func Candidates(l Log, f keyindex.Field, values [][]byte, from kafkaproto.Offset, most int) (
	batches []ask.Range, to kafkaproto.Offset, known bool, pending *segment.PendingError,
) {
	segs, end, err := segmentsAround(l, from)
	i := slices.IndexFunc(segs, func(s Segment) bool { return s.Next() > from })
	if i < 0 {
		return nil, from, false, segment.AsPending(err)
	}
	seg := segs[i]
	idx := seg.Index(f)
	if idx == nil {
		return nil, min(seg.Next(), end), false, nil
	}
	if _, to = idx.Reach(); to <= from {
		return nil, min(seg.Next(), end), false, nil
	}
	// After an error, whoever reads the records finds out what is wrong.
	batches, err = candidates(seg, idx, f, values, from, most)
	return batches, min(to, end), err == nil, segment.AsPending(err)
}

var errFrequent = errors.New("too many batches hold the values")

func candidates(seg Segment, idx Index, f keyindex.Field, values [][]byte, from kafkaproto.Offset, most int) (
	batches []ask.Range, err error,
) {
	var floor int64
	if _, remote := seg.(Chunked); !remote {
		if floor, err = seg.Seek(max(from, seg.Base())); err != nil {
			return nil, err
		}
	}
	pos, _ := idx.Reach()
	var at []uint32
	for _, v := range values {
		limit := uint32(min(pos, 1<<32-1))
		for full := true; full; {
			before := len(at)
			if at, err = idx.Find(at, f.Hash(v), limit, page); err != nil || len(at) > most {
				return nil, cmp.Or(err, errFrequent)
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
		r, err := offsetsAt(seg, int64(p))
		if err != nil {
			return nil, err
		}
		if r.To > from {
			batches = append(batches, r)
		}
	}
	return slices.Compact(batches), nil
}

// offsetsAt returns the offsets of the batch at pos, or of its chunk.
func offsetsAt(seg Segment, pos int64) (ask.Range, error) {
	if remote, ok := seg.(Chunked); ok {
		return remote.ChunkAt(pos)
	}
	h, err := headerAt(seg, pos)
	return ask.Range{From: h.BaseOffset, To: h.NextOffset()}, err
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
