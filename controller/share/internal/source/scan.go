package source

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"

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
	offset kafkaproto.Offset
	due    int64
	key    window.Key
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
		if aborts.upcoming, err = s.log.Aborted(rest.First, rest.Next); err != nil {
			return err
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
			return err
		}
		size = min(h.Size(), rest.Len)
		one := store.Range{File: rest.File, Pos: rest.Pos, Len: size, First: h.BaseOffset, Next: h.NextOffset()}
		if err := s.batch(one, aborts.covers(h) || h.IsControl() || h.Count == 0); err != nil {
			return err
		}
		rest.Pos, rest.Len, ahead = rest.Pos+int64(size), rest.Len-size, ahead[min(size, len(ahead)):]
	}
	return nil
}

func (s *scan) batch(one store.Range, hidden bool) error {
	s.work += workPerBatch
	offsets := window.Range{First: max(one.First, s.w.NextScan()), Last: one.Next - 1}
	switch {
	case hidden || offsets.Len() <= 0:
		s.w.SkipTo(one.Next)
	case s.rules.decodes():
		return s.records(one, offsets)
	default:
		s.w.Admit(offsets, 0)
		s.want -= offsets.Len()
	}
	return nil
}

func (s *scan) records(one store.Range, offsets window.Range) error {
	if offsets.Len() > offsetsPerPass {
		offsets.Last, s.work = offsets.First+offsetsPerPass-1, workPerCall
	}
	s.found = s.found[:0]
	work, err := s.walk(one, func(_ batch.Batch, rec *batch.Record) bool {
		if rec.Offset >= offsets.First && rec.Offset <= offsets.Last && s.matches(rec) {
			s.found = append(s.found, admission{rec.Offset, s.due(rec), s.key(rec)})
		}
		return len(s.found) < offsetsPerPass
	})
	if s.work += work; err != nil {
		return err
	}
	// A producer may number the records of an uncompressed batch in any order.
	slices.SortStableFunc(s.found, func(a, b admission) int { return cmp.Compare(a.offset, b.offset) })
	blocked := s.w.Stats().Blocked
	for _, a := range s.found {
		if a.due <= s.wall {
			a.due = 0 // equal values merge into one run
			s.want--
		}
		s.w.AdmitKeyed(a.offset, a.due, a.key)
	}
	s.want += s.w.Stats().Blocked - blocked
	s.w.SkipTo(offsets.Last + 1)
	return nil
}

func (r *Reader) key(rec *batch.Record) window.Key {
	if !r.rules.KeyOrder || rec.Key == nil {
		return window.NoKey
	}
	return window.Key(max(xxhash.Sum64(rec.Key), 1))
}

// due returns the time in the record's last delay header, or 0 if that is missing, null or malformed.
func (r *Reader) due(rec *batch.Record) int64 {
	if r.rules.DelayHeader == "" {
		return 0
	}
	var last []byte
	for value := range rec.HeaderValues(r.rules.DelayHeader) {
		last = value
	}
	if last == nil {
		return 0
	}
	due, ok := parseTime(last)
	if !ok {
		r.MalformedDelays++
	}
	return due
}

// parseTime parses decimal epoch milliseconds or an RFC 3339 time, which it rounds up.
func parseTime(value []byte) (millis int64, ok bool) {
	const maxLength = 64
	if len(value) > maxLength {
		return 0, false
	}
	if n, err := strconv.ParseInt(string(value), 10, 64); err == nil || errors.Is(err, strconv.ErrRange) {
		return n, true
	}
	t, err := time.Parse(time.RFC3339, string(value))
	if err != nil {
		return 0, false
	}
	return t.Add(time.Millisecond - 1).UnixMilli(), true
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
