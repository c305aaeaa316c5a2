package source

import (
	"cmp"
	"errors"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/share/internal/window"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/store"
)

const (
	scanBytes       = 1 << 20
	headerReadAhead = 8 << 10
	// offsetsPerPass bounds the records admitted from one decoding of a batch.
	offsetsPerPass = 1 << 16
	// workPerRecord makes a full pass the last one of its call.
	workPerRecord = workPerCall / offsetsPerPass
)

// scan is one call of Scan.
type scan struct {
	*Reader
	w          *window.Window
	wall       int64
	want, work int
	found      []admission
}

type admission struct {
	window.Keyed
	due       int64
	malformed bool
}

// Scan admits records below limit to the window, until about want of them are deliverable at the wall time.
func (r *Reader) Scan(w *window.Window, limit kafkaproto.Offset, wall int64, want int) error {
	s := scan{Reader: r, w: w, wall: wall, want: want}
	for from := w.NextScan(); from < limit && s.continues(); from = w.NextScan() {
		batches, err := r.log.Read(from, scanBytes, limit, true)
		if err != nil {
			return err
		}
		if batches.Len == 0 {
			w.SkipTo(limit)
			break
		}
		err = s.batches(batches)
		if batches.Release(); err != nil {
			return err
		}
	}
	return nil
}

func (s *scan) continues() bool { return s.want > 0 && s.work < workPerCall }

func (s *scan) batches(rest store.Range) (err error) {
	var aborts abortedTxns
	if s.rules.ReadCommitted {
		if aborts.upcoming, err = s.log.Aborted(rest.First, rest.Next); err != nil || rest.Replaced() {
			return err // Without an error, Scan reads again.
		}
	}
	var buf, ahead []byte
	for size := headerReadAhead; rest.Len > 0 && s.continues(); {
		if len(ahead) < batch.HeaderSize {
			n := batch.HeaderSize
			if size < headerReadAhead/4 { // small batches: one read yields several headers
				n = min(headerReadAhead, rest.Len)
			}
			buf = slices.Grow(buf[:0], n)[:n]
			if err := s.readAt(rest, buf); err != nil {
				return err
			}
			ahead = buf
		}
		h, err := batch.PeekHeader(ahead)
		if err != nil {
			return cmp.Or(rest.Recheck(), err)
		}
		size = min(h.Size(), rest.Len)
		one := rest.Slice(0, size)
		one.First, one.Next = h.BaseOffset, h.NextOffset()
		if err := s.batch(one, int(h.Count), aborts.covers(h) || h.IsControl() || h.Count == 0); err != nil {
			return err
		}
		rest, ahead = rest.Slice(size, rest.Len-size), ahead[min(size, len(ahead)):]
	}
	return nil
}

func (s *scan) batch(one store.Range, count int, hidden bool) error {
	s.work += workPerBatch
	offsets := window.Range{First: max(one.First, s.w.NextScan()), Last: one.Next - 1}
	// A corrupt header must not make the window skip records.
	if offsets.Len() <= 0 || count > int(one.Next-one.First) || one.First > s.w.NextScan() && !s.log.Config().Compact {
		if err := one.Recheck(); err != nil {
			return err
		}
	}
	switch {
	case hidden || offsets.Len() <= 0:
		if err := s.verify(one); err != nil {
			return err
		}
		s.work += one.Len
		s.w.SkipTo(one.Next)
		return nil
	case s.rules.decodes():
		return s.records(one, offsets.First)
	case count < int(one.Next-one.First): // a consumer would have to acknowledge every offset without a record
		if err := s.records(one, offsets.First); !errors.Is(err, kerr.InvalidRecord) {
			return err
		}
	}
	s.w.Admit(offsets, 0)
	s.want -= offsets.Len()
	return nil
}

// decode sets found to the matching records of a batch from one offset up to the returned one, exclusive. They
// ascend, with one record for each offset.
func (s *scan) decode(one store.Range, from kafkaproto.Offset) (end kafkaproto.Offset, err error) {
	passEnd := min(from+offsetsPerPass, one.Next)
	s.found, end = s.found[:0], one.Next
	work, err := s.walk(one, func(b batch.Batch, rec *batch.Record) bool {
		if rec.Offset >= passEnd {
			end = min(end, rec.Offset)
		} else if rec.Offset >= from && s.matches(rec) {
			s.found = append(s.found, s.admissionOf(b, rec))
		}
		if len(s.found) == offsetsPerPass {
			end = passEnd
		}
		return len(s.found) < offsetsPerPass
	})
	s.work += max(work, len(s.found)*workPerRecord)
	// A producer may number the records of an uncompressed batch in any order.
	slices.SortStableFunc(s.found, func(a, b admission) int { return cmp.Compare(a.Offset, b.Offset) })
	s.found = slices.CompactFunc(s.found, func(a, b admission) bool { return a.Offset == b.Offset })
	return end, err
}

func (s *scan) records(one store.Range, from kafkaproto.Offset) error {
	end, err := s.decode(one, from)
	if err != nil {
		return err
	}
	blocked := s.w.Stats().Blocked
	for _, a := range s.found {
		if a.malformed {
			s.MalformedDelays++
			if s.rules.Malformed == RejectMalformed {
				s.w.AdmitMalformed(a.Offset)
				continue
			}
			// The wait of a delivered record would be stored, and outlast the rule.
			if s.rules.Malformed == KeepMalformed && !s.w.WasDelivered(window.Range{First: a.Offset, Last: a.Offset}) {
				a.due = window.Never
			}
		}
		if a.due <= s.wall {
			s.want--
		}
		s.w.AdmitKeyed(a.Offset, a.due, a.Key)
	}
	s.want += s.w.Stats().Blocked - blocked
	s.w.SkipTo(end)
	return nil
}

// Relink reads the next records of the hot keys that have none left in the window.
func (r *Reader) Relink(w *window.Window, wall int64) error {
	s := scan{Reader: r, w: w, wall: wall}
	for from, starved := w.Starved(); starved && s.work < workPerCall; from, starved = w.Starved() {
		if err := s.relink(window.Range{First: from, Last: w.NextScan() - 1}); err != nil {
			return err
		}
	}
	return nil
}

// relink covers the start of a range, up to the end of the first batch with a blocked record.
func (s *scan) relink(rest window.Range) error {
	s.work += workPerBatch
	first, found := s.w.FirstBlocked(rest)
	if !found {
		s.w.Relink(rest, nil)
		return nil
	}
	one, err := s.batchAt(first)
	if err != nil {
		return err
	}
	defer one.Release()
	if one.Len == 0 || one.First > first { // compaction removed the records
		if one.Len > 0 {
			rest.Last = min(rest.Last, one.First-1)
		}
		s.w.Discard(window.Range{First: first, Last: rest.Last})
		return nil
	}
	from := max(one.First, first-offsetsPerPass/2) // other hot keys may be a little behind
	end, err := s.decode(one, from)
	if err != nil {
		return err
	}
	records, next := make([]window.Keyed, 0, len(s.found)), from
	for _, a := range s.found {
		s.w.Discard(window.Range{First: next, Last: min(a.Offset-1, rest.Last)})
		records, next = append(records, a.Keyed), a.Offset+1
	}
	s.w.Discard(window.Range{First: next, Last: min(end-1, rest.Last)})
	s.w.Relink(window.Range{First: min(from, rest.First), Last: end - 1}, records)
	return nil
}

// admissionOf reads a record's key and its last delay header. Among delayed records, one without a valid header ranks
// as due since it was written.
func (s *scan) admissionOf(b batch.Batch, rec *batch.Record) admission {
	a := admission{Keyed: window.Keyed{Offset: rec.Offset, Key: s.key(rec)}}
	if s.rules.DelayHeader == "" {
		return a
	}
	var last []byte
	for value := range rec.HeaderValues(s.rules.DelayHeader) {
		last = value
	}
	if last != nil {
		var ok bool
		if a.due, ok = parseTime(last); ok {
			return a
		}
	}
	s.undelayed = min(max(s.undelayed, b.MaxTimestamp()), s.wall)
	a.due, a.malformed = s.undelayed, last != nil
	return a
}

func (r *Reader) key(rec *batch.Record) window.Key {
	if !r.rules.KeyOrder || rec.Key == nil {
		return window.NoKey
	}
	return window.Key(max(xxhash.Sum64(rec.Key), 1))
}

// abortedTxns follows the aborted transactions through consecutive batches.
type abortedTxns struct {
	upcoming []store.AbortedTxn // by first offset
	open     []kafkaproto.ProducerID
}

func (a *abortedTxns) covers(h batch.Header) bool {
	for len(a.upcoming) > 0 && a.upcoming[0].FirstOffset <= h.LastOffset() {
		a.open, a.upcoming = append(a.open, a.upcoming[0].ProducerID), a.upcoming[1:]
	}
	if h.IsControl() {
		a.open = slices.DeleteFunc(a.open, func(id kafkaproto.ProducerID) bool { return id == h.ProducerID })
	}
	return h.IsTransactional() && slices.Contains(a.open, h.ProducerID)
}
