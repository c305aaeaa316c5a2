package producer

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// maxForgottenRanges bounds the memory of a partition for expired producers. Each broker issues consecutive ids, so it
// is enough to tell the old producers from the new ones with that many brokers.
const maxForgottenRanges = 32

// idRange is the producer ids from first to last, inclusive.
type idRange struct{ first, last kafkaproto.ProducerID }

// contains reports whether id is in the range.
func (r idRange) contains(id kafkaproto.ProducerID) bool { return r.first <= id && id <= r.last }

// forgotten is a superset of the unknown producers that may have used sequence numbers here (P11). The zero value holds
// all producers.
//
// If producers 3, 4 and 2007 have expired, it is [3, 4] and [2007, 2007]. Producers 5 and 2008 then cannot have written
// before. When there are too many ranges, the two closest become one, which only adds producers.
type forgotten struct {
	bounded bool
	ranges  []idRange // ascending and disjoint
}

func (f *forgotten) has(id kafkaproto.ProducerID) bool {
	_, found := f.search(id)
	return found || !f.bounded
}

func (f *forgotten) search(id kafkaproto.ProducerID) (at int, found bool) {
	return slices.BinarySearchFunc(f.ranges, id, func(r idRange, id kafkaproto.ProducerID) int {
		if r.contains(id) {
			return 0
		}
		return cmp.Compare(r.first, id)
	})
}

func (f *forgotten) add(id kafkaproto.ProducerID) {
	at, found := f.search(id)
	if found || !f.bounded {
		return
	}
	f.ranges = slices.Insert(f.ranges, at, idRange{first: id, last: id})

	gapBefore := func(i int) kafkaproto.ProducerID { return f.ranges[i].first - f.ranges[i-1].last }
	for len(f.ranges) > 1 {
		closest := 1
		for i := 2; i < len(f.ranges); i++ {
			if gapBefore(i) < gapBefore(closest) {
				closest = i
			}
		}
		if gapBefore(closest) > 1 && len(f.ranges) <= maxForgottenRanges {
			return
		}

		f.ranges[closest-1].last = f.ranges[closest].last
		f.ranges = slices.Delete(f.ranges, closest, closest+1)
	}
}

// NewAtOrigin is New for a log that the state follows from offset 0, without a gap.
func NewAtOrigin(o Options) *State {
	s := New(o)
	s.forgotten.bounded = true
	return s
}

// MissedBatches notes that the state may have missed batches of any producer.
func (s *State) MissedBatches() { s.forgotten = forgotten{} }

// Excuse lets an unknown producer begin at any sequence, because one of its batches has failed permanently.
func (s *State) Excuse(id kafkaproto.ProducerID) {
	if id >= 0 && !s.has(id) {
		s.forgotten.add(id)
	}
}

// appendTo encodes the ranges of a bounded set.
func (f *forgotten) appendTo(b []byte) []byte {
	b = append(b, uint8(len(f.ranges)))
	for _, r := range f.ranges {
		b = be.AppendUint64(b, uint64(r.first))
		b = be.AppendUint64(b, uint64(r.last))
	}
	return b
}

func (f *forgotten) load(d *decoder) error {
	if !d.has(1) {
		return kafkaproto.Corruptf("producer state ends before its forgotten producers")
	}
	n := int(d.u8())
	if n > maxForgottenRanges || !d.has(n*rangeBytes) {
		return kafkaproto.Corruptf("producer state has %d ranges of forgotten producers in %d bytes", n, len(d.b))
	}

	last := kafkaproto.NoProducerID
	for range n {
		r := idRange{first: kafkaproto.ProducerID(d.i64()), last: kafkaproto.ProducerID(d.i64())}
		if r.first <= last || r.last < r.first {
			return kafkaproto.Corruptf("forgotten producers %d to %d follow %d", r.first, r.last, last)
		}
		f.ranges = append(f.ranges, r)
		last = r.last
	}
	f.bounded = true
	return nil
}
