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
	if v.IsRemote(off) {
		rg, ended, err := readRemote(v, off, limit, maxBytes, minOne)
		if !ended {
			return rg, err
		}
		off = v.At(0).Info().Base
	}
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

// readRemote is Read below the local segments. ended means that there is no batch from off on.
func readRemote(v *segments.View, off, limit kafkaproto.Offset, maxBytes int, minOne bool) (rg segment.Range, ended bool, err error) {
	ended, err = v.WalkRemote(off, limit, segments.AnyTime, func(src segments.Source) (more bool, err error) {
		if rg, err = src.Read(off, limit, maxBytes, minOne); err != nil || rg.Len > 0 {
			return false, err
		}
		// Either the next batch does not fit, or compaction before the upload left none in this object.
		pos, err := src.Records().Seek(off)
		return pos == src.Info().Size, err
	})
	return rg, ended, err
}

// Aborted lists the aborted transactions that end at or after from and begin before to, by first offset. Some clients
// walk the list beside the records, so it must not be in the order of the markers.
func (r Reader) Aborted(from, to kafkaproto.Offset) ([]segment.AbortedTxn, error) {
	v, start := r.List.View(), r.start()
	stored := v.Find(from) >= 0 || from >= to
	var out []segment.AbortedTxn
	complete := kafkaproto.Offset(r.LastAborted.Load()) < from
	_, err := v.WalkRemote(max(from, start), to, segments.AnyTime, func(src segments.Source) (bool, error) {
		list, err := src.Aborted()
		for _, a := range list {
			if a.LastOffset >= from && a.FirstOffset < to {
				out = append(out, a)
			}
		}
		stored, complete = stored || src.Info().Base <= from, complete || src.Info().Next >= to
		return true, err
	})
	if err != nil {
		return nil, err
	}
	if !stored { // The list is deleted with the records. Without it, the caller would show the aborted records that it has read.
		return nil, kafkaproto.Faultf(kerr.OffsetOutOfRange, "offset %d was deleted during the read", from)
	}
	for i := max(v.Find(from), 0); i < v.Len() && !complete; i++ {
		var list []segment.AbortedTxn
		if list, complete, err = segments.AbortedBetween(v.Local()[i], from, to); err != nil {
			return nil, err
		}
		out = append(out, list...)
	}
	slices.SortFunc(out, func(a, b segment.AbortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	if v.IsRemote(from) {
		out = distinct(out)
	}
	return out, nil
}

// distinct keeps the first entry of each transaction. A transaction may overlap several objects, and a replica that
// began at the uploaded end lists it with a later first offset.
func distinct(list []segment.AbortedTxn) []segment.AbortedTxn {
	seen := make(map[segment.AbortedTxn]bool, len(list))
	return slices.DeleteFunc(list, func(a segment.AbortedTxn) (listed bool) {
		marker := segment.AbortedTxn{ProducerID: a.ProducerID, LastOffset: a.LastOffset}
		listed, seen[marker] = seen[marker], true
		return listed
	})
}
