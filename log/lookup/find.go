package lookup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/selector"
)

// Question is what is asked of a partition.
type Question struct {
	Field keyindex.Field
	Value []byte
	ask.Window
	// Below bounds the offsets once more, for who goes on; 0: no bound.
	Below       kafkaproto.Offset
	Uncommitted bool
	NoValues    bool
	// Limit is the most records, at least 1. MaxBytes bounds their keys, values and headers, but for one.
	Limit, MaxBytes int
	// Stop is asked after each batch whether it is enough for now.
	Stop func() bool
	// Wait is called when records are still being loaded. It returns true once they are there, or false to end the
	// search for now. Without it, Find returns the error.
	Wait func(*segment.PendingError) bool
	// Schemas reads a Field that needs a schema. A batch with an unknown schema is reported as skipped.
	Schemas selector.Schemas
	// At, if set, selects the record at an offset instead of a value.
	At *kafkaproto.Offset
	// Need, if set, is called with the search's total memory before that grows. An error ends the search with a skip.
	Need func(bytes int) error
	// Request, if set, bounds the waits for decompression memory. A wait that fails ends the search with a skip.
	Request context.Context
}

const (
	// piece is how many bytes of batches are read at once where there is no index.
	piece = 1 << 20
	// maxSkips ends a response after this many unreadable batches; the next request continues.
	maxSkips = 1000
	// page is how many positions are taken from an index at once.
	page = 64
	// attempts bounds how often a search begins anew because segments were replaced.
	attempts = 10
)

// Find looks for the records that q asks for, newest first.
func Find(l Log, q Question) (ask.Found, error) {
	find := findValue
	if q.At != nil {
		find = findOffset
	}
	found, err := find(l, q)
	if errors.Is(err, errNoMemory) { // The log is intact, so its owner must not see an error.
		found = ask.Found{}
		bounds(l, q.Uncommitted, &found.Partition)
		found.Skipped = append(found.Skipped, unread(ask.Range{From: found.LogStart, To: found.HighWatermark}, err))
		return found, nil
	}
	return found, err
}

func findValue(l Log, q Question) (ask.Found, error) {
	for n := 1; ; n++ {
		s := search{log: l, q: &q, hashes: q.Field.Hashes(q.Value), has: q.Field.Test(q.Value, q.Schemas)}
		err := s.run()
		if err == nil {
			return s.out, nil
		}
		if !errors.Is(err, ErrMoved) || n == attempts {
			return ask.Found{}, err
		}
	}
}

// search is one run. What is left to look at is [lo, hi).
type search struct {
	log    Log
	q      *Question
	hashes []uint32
	has    func(*batch.Record) (bool, error)
	lo, hi kafkaproto.Offset
	out    ask.Found
	bytes  int
	buf    []byte
	placed []placed
	done   bool
}

// bounds fills in what the answer says of the partition, and gives the first offset that is not visible.
func bounds(l Log, uncommitted bool, p *ask.Partition) kafkaproto.Offset {
	p.LogStart, p.HighWatermark, p.LastStable = l.Bounds()
	p.Indexed, p.Scanned, p.Skipped = []ask.Range{}, []ask.Range{}, []ask.Skip{}
	if uncommitted {
		return p.HighWatermark
	}
	return p.LastStable
}

func (s *search) run() error {
	s.hi = bounds(s.log, s.q.Uncommitted, &s.out.Partition)
	if s.hi < s.out.HighWatermark && s.q.Below == 0 {
		if err := s.lookAhead(s.hi); err != nil {
			return err
		}
	}
	return s.down()
}

// lookAhead finds out whether a record that is asked for stands from stable on, where readers do not see it before
// the transactions there are decided.
func (s *search) lookAhead(stable kafkaproto.Offset) error {
	q := *s.q
	q.From, q.NoValues, q.Limit = max(q.From, stable), true, 1
	ahead := search{log: s.log, q: &q, hashes: s.hashes, has: s.has, hi: s.out.HighWatermark}
	ahead.out.LogStart = s.out.LogStart
	err := ahead.down()
	switch {
	case err != nil:
		return err
	case len(ahead.out.Records) > 0:
		s.out.Undecided = &ask.Range{From: ahead.out.Records[0].ID.Offset, To: s.out.HighWatermark}
	case ahead.out.Unfinished || len(ahead.out.Skipped) > 0:
		s.out.Undecided = &ask.Range{From: stable, To: s.out.HighWatermark}
	}
	return nil
}

// down looks at what lies below hi.
func (s *search) down() error {
	s.lo = max(s.out.LogStart, s.q.From)
	if s.q.To > 0 {
		s.hi = min(s.hi, s.q.To)
	}
	if s.q.Below > 0 {
		s.hi = min(s.hi, s.q.Below)
	}
	groups, segs := tiers(s.log)
	floor := s.lo // what lies before the first segment is not there any more
	if len(groups) > 0 {
		floor = max(s.lo, groups[len(groups)-1].Next)
	}
	err := s.through(segs, floor)
	for i := len(groups) - 1; i >= 0 && err == nil && !s.done; i-- {
		err = s.group(groups[i])
	}
	if s.done && s.hi > s.lo {
		s.out.Below = s.hi
	}
	return err
}

// through searches consecutive segments from the last one down to floor.
func (s *search) through(segs []Segment, floor kafkaproto.Offset) error {
	for i := len(segs) - 1; i >= 0 && s.hi > s.lo && !s.done; i-- {
		seg := segs[i]
		if seg.Base() >= s.hi {
			continue
		}
		from := max(s.lo, seg.Base())
		if i == 0 {
			from = floor
		}
		if from >= seg.Next() || s.q.FromMs > 0 && seg.NewestTimestamp() < s.q.FromMs {
			s.cover(&s.out.Indexed, from) // by the indexes of offsets and timestamps
			continue
		}
		if err := s.settle(from, s.segment(s.q.waitingFor(seg), from)); err != nil {
			return err
		}
	}
	return nil
}

// cover notes that [from, hi) was looked at.
func (s *search) cover(list *[]ask.Range, from kafkaproto.Offset) {
	*list = ask.AddRange(*list, ask.Range{From: from, To: s.hi})
	s.hi = min(s.hi, from)
}

// segment looks at the part of [lo, hi) that begins with from and lies in one segment.
func (s *search) segment(seg Segment, from kafkaproto.Offset) error {
	// Batches that begin in [floor, top) may hold what is asked for.
	top, floor := seg.Size(), int64(0)
	absent, err := s.ruledOut(seg)
	if absent {
		s.cover(&s.out.Indexed, from)
		s.pause()
	}
	if absent || err != nil {
		return err
	}
	if s.hi < seg.Next() {
		if top, err = seg.Seek(s.hi); err != nil {
			return err
		}
		top++
	}
	if from > seg.Base() {
		if floor, err = seg.Seek(from); err != nil {
			return err
		}
	}
	if idx := seg.Index(s.q.Field); idx != nil {
		pos, next := idx.Reach()
		if top > pos && next > from {
			if err := s.scan(seg, max(pos, floor), top, next); err != nil || s.done {
				return err
			}
			top = pos
		}
		if next > from {
			if ok, err := s.indexed(seg, idx, floor, top, from); ok || err != nil {
				return err
			}
			if s.hi < seg.Next() { // the index was damaged on the way: go on from there without it
				if top, err = seg.Seek(s.hi); err != nil {
					return err
				}
				top++
			}
		}
	}
	return s.scan(seg, floor, min(top, seg.Size()), from)
}

// indexed goes by the index; false when it turned out to be of no use.
func (s *search) indexed(seg Segment, idx Index, floor, top int64, from kafkaproto.Offset) (bool, error) {
	limit := uint32(min(top, math.MaxUint32))
	var found []uint32
	for {
		var err error
		if found, err = s.positions(idx, found[:0], limit, page); err != nil {
			if errors.Is(err, ErrMoved) || interrupted(err) {
				return false, err
			}
			return false, nil
		}
		for _, pos := range found {
			if int64(pos) < floor {
				break
			}
			if err := s.look(seg, int64(pos), &s.out.Indexed); kafkaproto.IsCorrupt(err) {
				return false, nil // a scan finds out whether it is the index or the records
			} else if err != nil || s.done {
				return true, err
			}
			limit = pos
		}
		if len(found) < page || int64(found[len(found)-1]) < floor {
			s.cover(&s.out.Indexed, from)
			return true, nil
		}
	}
}

// positions returns the next batches that may have one of the hashes, newest first.
func (s *search) positions(idx Index, found []uint32, limit uint32, most int) (_ []uint32, err error) {
	for _, hash := range s.hashes {
		if found, err = idx.Find(found, hash, limit, most); err != nil {
			return nil, err
		}
	}
	slices.Sort(found)
	found = slices.Compact(found)
	slices.Reverse(found)
	return found[:min(len(found), most)], nil
}

// scan reads the batches that begin in [floor, top), piece by piece from the end, down to the offset from.
func (s *search) scan(seg Segment, floor, top int64, from kafkaproto.Offset) error {
	for top > floor && s.hi > from {
		begin, err := seg.Before(top, piece)
		if err != nil {
			return err
		}
		begin = max(begin, floor)
		if err := s.readPiece(seg, begin, top); err != nil {
			return err
		}
		for _, p := range slices.Backward(s.placed) {
			if err := s.examine(seg, p.pos, s.buf[p.from:p.to], &s.out.Scanned); err != nil || s.done {
				return err
			}
		}
		top = begin
	}
	s.cover(&s.out.Scanned, min(from, s.hi))
	return nil
}

// placed is a batch at pos in its segment, and at [from, to) in the search's buffer.
type placed struct {
	pos      int64
	from, to int
}

// readPiece buffers the batches that begin in [begin, top) without decoding them. They are then examined newest
// first, so that the search can stop after any of them.
func (s *search) readPiece(seg Segment, begin, top int64) error {
	if err := s.needForScan(int(top - begin)); err != nil {
		return err
	}
	s.buf, s.placed = slices.Grow(s.buf[:0], int(top-begin)), s.placed[:0]
	return seg.Scan(begin, top, func(b batch.Batch, pos int64) error {
		if b.NextOffset() > s.lo && b.BaseOffset() < s.hi {
			if err := s.needForScan(len(s.buf) + len(b)); err != nil {
				return err
			}
			s.placed = append(s.placed, placed{pos, len(s.buf), len(s.buf) + len(b)})
			s.buf = append(s.buf, b...)
		}
		return nil
	})
}

// look takes the records that are asked for out of the batch at pos.
func (s *search) look(seg Segment, pos int64, covers *[]ask.Range) error {
	if err := s.q.needForBatch(seg, pos, s.bytes); err != nil {
		return err
	}
	b, err := seg.Batch(pos, s.buf)
	if err != nil {
		return err
	}
	s.buf = b
	if b.BaseOffset() >= s.hi { // nothing to do, so no pause either (LK3)
		return nil
	}
	return s.examine(seg, pos, b, covers)
}

// examine adds the requested records of a batch to the response, or reports the batch as skipped.
func (s *search) examine(seg Segment, pos int64, b batch.Batch, covers *[]ask.Range) error {
	found, full, unreadable := s.collect(seg, pos, b)
	if kafkaproto.IsCorrupt(unreadable) || errors.Is(unreadable, errNoMemory) {
		return unreadable
	}
	if len(found) > 0 || full || unreadable != nil {
		switch seen, err := s.visible(b); {
		case err != nil:
			return err
		case seen && unreadable != nil:
			s.skip(b, unreadable)
		case seen:
			for i := range found {
				s.bytes += found[i].Bytes()
				s.cover(covers, found[i].ID.Offset)
			}
			s.out.Records, s.done = append(s.out.Records, found...), full // what is left out lies below hi
		}
	}
	if !s.done {
		s.cover(covers, max(s.lo, min(b.BaseOffset(), s.hi)))
		s.pause()
	}
	return nil
}

// pause ends the search for now, if there is something left to do and Stop says so.
func (s *search) pause() {
	if !s.done && s.hi > s.lo && (len(s.out.Skipped) >= maxSkips || s.q.Stop != nil && s.q.Stop()) {
		s.done, s.out.Unfinished = true, true
	}
}

func (s *search) inTime(ms int64) bool {
	return (s.q.FromMs == 0 || ms >= s.q.FromMs) && (s.q.ToMs == 0 || ms < s.q.ToMs)
}

// visible reports whether readers see the batch's records.
func (s *search) visible(b batch.Batch) (bool, error) {
	if b.IsControl() {
		return false, nil
	}
	if s.q.Uncommitted || !b.IsTransactional() {
		return true, nil
	}
	aborted, err := loaded(s.q, func() (bool, error) { return s.log.Aborted(b) })
	return !aborted, err
}

// skip notes a batch that nobody can read. Its bytes are what a client has sent.
func (s *search) skip(b batch.Batch, err error) {
	r := ask.Range{From: max(s.lo, b.BaseOffset()), To: min(s.hi, b.NextOffset())}
	s.out.Skipped = append(s.out.Skipped, unread(r, err))
}

func unread(r ask.Range, err error) ask.Skip {
	if errors.Is(err, batch.ErrTooLarge) {
		err = fmt.Errorf("%w; raise sluice.memory.limit.bytes", err)
	}
	return ask.Skip{Range: r, Reason: fmt.Sprintf("records cannot be read: %v", err)}
}

// record copies a record out of its batch.
func record(b batch.Batch, r *batch.Record, noValue bool) ask.Record {
	out := ask.Record{
		ID: ask.ID{Offset: r.Offset}, LeaderEpoch: b.LeaderEpoch(), Timestamp: r.Timestamp,
		AppendTime: b.TimestampType() == batch.LogAppendTime, Key: clone(r.Key), ValueBytes: len(r.Value),
	}
	if r.Value == nil {
		out.ValueBytes = -1
	}
	if !noValue {
		out.Value = clone(r.Value)
	}
	for key, value := range r.AllHeaders() {
		out.Headers = append(out.Headers, ask.Header{Key: string(key), Value: clone(value)})
	}
	return out
}

// clone keeps nil and empty apart.
func clone(b []byte) []byte {
	if b == nil {
		return nil
	}
	return append([]byte{}, b...)
}

func locate(seg Segment, pos int64, b batch.Batch, index int) ask.Location {
	return ask.Location{Segment: seg.Name(), Position: pos, BatchBytes: len(b), Index: index}
}
