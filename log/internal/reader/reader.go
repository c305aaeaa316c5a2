package reader

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/segment"
)

// Reader reads one partition.
type Reader struct {
	List *segments.List
	// Start is the log start, and LastAborted the offset of the last abort marker on this disk, or -1. The writer
	// moves them.
	Start, LastAborted *atomic.Int64
}

func (r Reader) start() kafkaproto.Offset { return kafkaproto.Offset(r.Start.Load()) }

// Read returns whole batches of one source from off on: at most maxBytes, and all below limit, which must not exceed
// the log end. With minOne the first batch may be larger. It skips the gaps that compaction left, and ignores the log
// start.
func Read(v *segments.View, off, limit kafkaproto.Offset, maxBytes int, minOne bool) (segment.Range, error) {
	for i := v.Find(off); off < limit; i++ {
		if i < 0 {
			return segment.Range{}, kafkaproto.Faultf(kerr.OffsetOutOfRange, "offset %d is below the first segment", off)
		}
		rg, err := v.At(i).Read(off, limit, maxBytes, minOne)
		if err != nil || rg.Len > 0 || i == v.Len()-1 || v.At(i).Info().Next > off {
			return rg, err
		}
		off = v.At(i + 1).Info().Base
	}
	return segment.Range{}, nil
}

// Aborted lists the aborted transactions that end at or after from and begin before to, by first offset. Some clients
// walk the list beside the records, so it must not be in the order of the markers.
func (r Reader) Aborted(from, to kafkaproto.Offset) ([]segment.AbortedTxn, error) {
	noLocal := kafkaproto.Offset(r.LastAborted.Load()) < from
	v := r.List.View()
	var out []segment.AbortedTxn
	for i, complete := max(v.Find(from), 0), false; i < v.Len() && !complete && (!noLocal || v.IsRemote(i)); i++ {
		list, err := v.At(i).Aborted()
		if err != nil {
			return nil, err
		}
		complete = v.IsRemote(i) && v.At(i).Info().Next >= to
		for _, a := range list {
			if a.LastOffset >= from && a.FirstOffset < to {
				out = append(out, a)
			}
			if a.LastStable >= to { // every later transaction begins after the range
				complete = true
				break
			}
		}
	}
	slices.SortFunc(out, func(a, b segment.AbortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return slices.Compact(out), nil // a transaction may overlap several remote sources
}
