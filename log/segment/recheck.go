package segment

import (
	"errors"
	"io"
	"sort"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/index"
)

// ReadBatches fills p, which has Len bytes, and verifies the CRC of each batch. The broker must read with it whatever it
// decodes or passes to a peer. Corruption takes the log offline, as a read error does.
func (r *Range) ReadBatches(p []byte) error {
	n, err := r.ReadAt(p, 0)
	if n == len(p) {
		_, err = batch.Scan(p, func(_ int, b batch.Batch) (bool, error) { return true, b.VerifyCRC() })
	} else if !errors.Is(err, io.EOF) {
		return err
	}
	if err != nil {
		if confirmed := r.Recheck(); confirmed != nil {
			return confirmed
		}
	}
	return err
}

// Local reports whether the range is in a segment on this disk. Recheck verifies no other.
func (r *Range) Local() bool { return r.from != nil }

// Replaced reports whether the range's segment has left its log. The batches stay readable, but the log's aborted
// transactions may no longer describe them. A reader checks this after it has listed those, and then reads again.
func (r *Range) Replaced() bool {
	if r.from == nil {
		return false
	}
	return r.from.owner != nil && !r.from.owner.Holds(r.from)
}

// Recheck is for a reader that has found something implausible in the range, which a truncation can also cause. It reads
// the range's blocks again. If they are corrupt, it takes the log offline and returns the error.
func (r *Range) Recheck() error {
	s := r.from
	if s == nil || r.Len == 0 {
		return nil
	}
	err := new(Verifier).Verify(s, r.Pos, r.Pos+int64(r.Len))
	if !kafkaproto.IsCorrupt(err) {
		return nil
	}
	if s.owner != nil && !s.closed.Load() {
		s.owner.Unreadable(err)
	}
	return err
}

// Verifier checks blocks on disk, even if they were verified before. It keeps the sums of a segment between calls, and
// skips a block that the previous call has checked. The zero value is ready to use.
type Verifier struct {
	s    *Segment
	cuts int64
	sums []index.Sum
	open block // the end of the segment, if no sum covers it
	last block
}

// Verify checks the blocks that overlap the bytes from pos to before end.
func (v *Verifier) Verify(s *Segment, pos, end int64) error {
	f, err := s.enter()
	if err != nil {
		return err
	}
	defer s.leave()
	return s.undisturbed(func() error {
		if err := v.load(s); err != nil {
			return err
		}
		i := sort.Search(len(v.sums), func(i int) bool { return int64(v.sums[i].End) > pos })
		for at := pos; at < min(end, v.open.end); i++ {
			b := blockAt(v.sums, i, v.open.end)
			if !b.summed {
				b.crc, b.summed = v.open.crc, v.open.summed
			}
			if b != v.last {
				if err := s.verifyBlock(f, b); err != nil {
					return err
				}
			}
			v.last, at = b, b.end
		}
		return nil
	})
}

func (v *Verifier) load(s *Segment) (err error) {
	if v.s == s && v.cuts == s.cuts.Load() {
		return nil
	}
	s.mu.Lock() // before the sums: the open block ends here, or has a sum by then
	next := Verifier{s: s, cuts: s.cuts.Load(), open: block{end: s.Size(), crc: s.w.blockCRC, summed: !s.sealed.Load() && !s.sealing}}
	s.mu.Unlock()
	if next.sums, err = s.allSums(); err == nil {
		*v = next
	}
	return err
}
