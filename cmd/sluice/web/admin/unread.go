package admin

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/view"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	// maxLooks and maxLookBytes bound what one scrape reads of logs.
	maxLooks     = 1_000_000
	maxLookBytes = 32 << 20
	// After minLooks batches, a scrape also stops reading once it has spent looksWithin on it.
	minLooks    = 1000
	looksWithin = 500 * time.Millisecond
)

// unread remembers the timestamps of first unread records from scrape to scrape: a group that does
// not move costs one look, and what a scrape had no room for comes with the next.
type unread struct {
	mu    sync.Mutex
	known map[position]finding
}

type position struct {
	id  kafkaproto.PartitionID
	off kafkaproto.Offset
}

// finding is the timestamp of the first unread record or, without one so far, the offset at which the search continues.
type finding struct {
	found  bool
	ts     int64
	resume kafkaproto.Offset
}

// scan is one scrape's use of it.
type scan struct {
	known, used  map[position]finding
	looks, bytes int // left
	spent        time.Duration
	views        *view.Budget
}

func (u *unread) begin() *scan {
	u.mu.Lock()
	defer u.mu.Unlock()
	return &scan{
		known: u.known, used: make(map[position]finding), looks: maxLooks, bytes: maxLookBytes,
	}
}

// end keeps what the scrape has used and forgets the rest. known is never written to, as another
// scrape may be reading it.
func (u *unread) end(s *scan) {
	if s.views != nil {
		s.views.Done()
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.known = s.used
}

// firstUnread is the timestamp, in milliseconds since 1970, of the first visible record at or
// behind off; found is false when there is none. ok is false when it could not be looked up.
func (s *scan) firstUnread(p *engine.Partition, off kafkaproto.Offset) (ts int64, found, ok bool) {
	at := position{p.ID(), max(off, p.LogStart())}
	f, ok := s.used[at]
	if !ok {
		f, ok = s.known[at]
	}
	if ok {
		s.used[at] = f
	}
	if f.found {
		return f.ts, true, true
	}
	if ts, remote := p.Log().RemoteTimestamp(max(at.off, f.resume)); remote { // a scrape starts no download
		return ts, true, ts >= 0
	}
	stable, limit := p.LastStable(), p.HighWatermark()
	for next := max(at.off, f.resume); next < limit; {
		if s.looks <= 0 || s.bytes <= 0 || s.spent > looksWithin && maxLooks-s.looks >= minLooks {
			return 0, false, false
		}
		s.looks--
		var err error
		began, decided := time.Now(), next < stable // An open transaction may yet abort.
		ts, found, next, err = s.look(p, next)
		s.spent += time.Since(began)
		if err != nil {
			return 0, false, false
		}
		if found {
			// Compaction may take the record away, and then another is the first.
			if decided && !p.Log().Config().Compact {
				s.used[at] = finding{found: true, ts: ts}
			}
			return ts, true, true
		}
		s.used[at] = finding{resume: next}
	}
	return 0, false, true
}

// look reads the batch that holds off, or the one behind it. Without a record at or behind off in
// it, next is where to look on.
func (s *scan) look(
	p *engine.Partition, off kafkaproto.Offset,
) (ts int64, found bool, next kafkaproto.Offset, err error) {
	r, err := p.Read(off, 1, engine.ReadUncommitted, true)
	if err != nil {
		return 0, false, 0, err
	}
	if r.Range.Len == 0 {
		return 0, false, r.HighWatermark, nil
	}
	defer r.Range.Release()
	var header [batch.HeaderSize]byte
	if _, err := r.Range.ReadAt(header[:], 0); err != nil {
		return 0, false, 0, err
	}
	s.bytes -= len(header)
	h := batch.Batch(header[:])
	whole := int64(h.Count()) == int64(h.LastOffsetDelta())+1
	_, horizon := h.DeleteHorizon() // it lies where the base timestamp was
	var aborted []store.AbortedTxn
	if h.IsTransactional() && !h.IsControl() {
		if aborted, err = p.Log().Aborted(h.BaseOffset(), h.BaseOffset()+1); err != nil {
			return 0, false, 0, err
		}
	}
	switch {
	case h.IsControl() || h.Count() == 0 || slices.ContainsFunc(aborted, func(a store.AbortedTxn) bool { return a.ProducerID == h.ProducerID() }):
		return 0, false, r.Range.Next, nil
	case h.TimestampType() == batch.LogAppendTime:
		// All records have it. A batch that compaction has thinned may end before off.
		if whole {
			return h.MaxTimestamp(), true, 0, nil
		}
	case whole && !horizon && off <= h.BaseOffset():
		return h.BaseTimestamp(), true, 0, nil // that of its first record
	}
	return s.search(r.Range, off)
}

// search finds the record in the batch that the range begins with.
func (s *scan) search(
	r store.Range, off kafkaproto.Offset,
) (ts int64, found bool, next kafkaproto.Offset, err error) {
	buf := make([]byte, r.Len)
	s.bytes -= len(buf)
	if err := r.ReadBatches(buf); err != nil {
		return 0, false, 0, err
	}
	b, err := batch.First(buf)
	if err != nil {
		return 0, false, 0, err
	}
	decoded, err := b.WalkFor(&memory.Turn{Context: context.Background()}, batch.ReadLimit(), func(rec *batch.Record) (bool, error) {
		if rec.Offset >= off {
			ts, found = rec.Timestamp, true
		}
		return !found, nil
	})
	s.bytes -= max(decoded-len(buf), 0) // a batch counts with its decompressed size
	if found && b.TimestampType() == batch.LogAppendTime {
		ts = b.MaxTimestamp()
	}
	return ts, found, b.NextOffset(), err
}
