package segment

import (
	"errors"
	"io/fs"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/index"
	"github.com/sluicelog/sluice/log/internal/headers"
	"github.com/sluicelog/sluice/log/vfs"
)

// flushed is what the summary of an active segment says on disk.
type flushed struct {
	valid, sealed bool
	size          int64       // bytes of .log that it covers
	txns          index.Count // entries in .txnindex
	dirty         bool        // the other files may hold entries that it does not count
	unpublished   *StagedFlush
}

// setFlushed is called with flush held.
func (s *Segment) setFlushed(f flushed) {
	s.flushed = f
	s.covered.Store(f.size)
}

// snapshot is what one flush writes: the entries that follow those which stored counts.
type snapshot struct {
	sum      index.Summary
	stored   index.Summary
	lastBase kafkaproto.Offset
	offsets  []index.Offset
	times    []index.Time
	rafts    []index.Raft
	sums     []index.Sum
	txns     txnList
	// keepTxns leaves .txnindex as it is; the summary has its count already.
	keepTxns bool
	// staged leaves the summary to StagedFlush.Publish.
	staged bool
}

// snapshotLocked takes the state under mu; the lists do not change any more.
func (s *Segment) snapshotLocked() snapshot {
	m := s.w.mem
	return snapshot{
		sum: s.w.summary(), stored: m.stored.Summary, lastBase: s.w.lastBase,
		offsets: m.offsets.View(), times: m.times.View(), rafts: m.rafts.View(),
		sums: m.sums.View(), txns: s.txns,
	}
}

// activeSnapshot reports false if the segment has nothing that a flush may write. The caller holds flush.
func activeSnapshot(s *Segment) (snapshot, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sealed.Load() || !s.ready.Load() || s.txnsLost { // a list that is lost must not be vouched for
		return snapshot{}, false
	}
	return s.snapshotLocked(), true
}

// freeWritten takes the entries of a written snapshot off the heap. The caller holds flush.
func freeWritten(s *Segment, snap *snapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.w.mem = s.w.mem.without(snap)
	s.mem.Store(s.w.mem)
}

// FlushIndexes writes the active segment's indexes as far as they go, so that a recovery walks
// only what comes after. It may run beside Append. Not synced, and need not be: what does not prove
// itself is rebuilt.
func (s *Segment) FlushIndexes() error {
	if s.closed.Load() {
		return s.errorf("flush indexes: %w", ErrGone)
	}
	return s.flushIndexes()
}

func (s *Segment) flushIndexes() error {
	s.flush.Lock()
	defer s.flush.Unlock()
	err := withRepair(s, func() error {
		snap, ok := activeSnapshot(s)
		done := &s.flushed
		current := done.valid && !done.sealed && !done.dirty
		if !ok || (current && done.size == snap.sum.LogSize && int(done.txns.N) == snap.txns.len()) {
			return nil
		}
		if err := s.write(&snap); err != nil {
			return err
		}
		freeWritten(s, &snap)
		return nil
	})
	if err != nil {
		return s.errorf("flush indexes: %w", err)
	}
	return nil
}

// Seal writes the indexes and makes the segment immutable. It may run beside readers. Appends are
// refused from its call on, also when it fails; then it may be called again, and until it succeeds
// reads go on from memory.
func (s *Segment) Seal() error {
	s.flush.Lock()
	defer s.flush.Unlock()
	s.mu.Lock()
	err := s.writable()
	if s.sealed.Load() {
		s.mu.Unlock()
		return nil
	}
	if err != nil && !s.sealing {
		s.mu.Unlock()
		return s.errorf("seal: %w", err)
	}
	if s.txnsLost {
		s.mu.Unlock()
		return s.corruptf("seal: .txnindex was corrupt, and SetAborted was not called")
	}
	s.sealing = true
	s.headers.recent = headers.Run{}
	s.w.addTime()
	s.w.endBlock()
	s.mu.Unlock()
	if err := s.tail.Trim(); err != nil {
		return s.errorf("seal: %w", err)
	}

	// XFS does not free the preallocation of a file that had a reservation. A failure only wastes that space.
	// The file of a closed segment may have another writer.
	if !s.closed.Load() {
		_ = vfs.StopPreallocation(s.tail.File)
	}

	if err := writeSealed(s); err != nil {
		return s.errorf("seal: %w", err)
	}
	s.sealed.Store(true)
	s.files.unpin(&s.log)
	return nil
}

// writeSealed writes the indexes of a segment that takes no more batches, and frees them. The caller holds flush.
func writeSealed(s *Segment) error {
	err := withRepair(s, func() error {
		s.mu.Lock()
		snap := s.snapshotLocked()
		s.mu.Unlock()
		return s.sealWith(&snap)
	})
	if err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.letGoLocked()
	return nil
}

// sealWith writes the indexes as those of a sealed segment, and lets readers take them from disk.
func (s *Segment) sealWith(snap *snapshot) error {
	snap.sum.Sealed = true
	if err := s.write(snap); err != nil {
		return err
	}
	sum := snap.sum // a pointer into the snapshot would keep its entries on the heap
	s.summary.Store(&sum)
	s.mem.Store(nil)
	s.listing.note(s)
	return nil
}

// letGoLocked frees what a sealed segment has on disk.
func (s *Segment) letGoLocked() { s.w.mem, s.txns = nil, txnList{} }

// write brings the index files up to the snapshot and fills in its counts. .raftindex goes last: its
// summary is what vouches for the others. The caller holds flush. errIndex: stored entries are lost.
func (s *Segment) write(snap *snapshot) error {
	err := s.WriteBuffered() // an index that covers more than the file is evidence of lost data
	if err != nil {
		return err
	}
	s.flushed.dirty = true
	s.flushed.unpublished = nil

	sum, stored := &snap.sum, &snap.stored
	file := func(ext string, have index.Count) indexFile {
		return indexFile{s: s, ext: ext, have: have, writeback: snap.staged}
	}
	if sum.Offsets, err = writeEntries(file(extOffset, stored.Offsets), snap.offsets, index.Offset.Encode); err != nil {
		return err
	}
	if sum.Times, err = writeEntries(file(extTime, stored.Times), snap.times, index.Time.Encode); err != nil {
		return err
	}
	if !snap.keepTxns && (snap.txns.len() > 0 || s.flushed.txns.N > 0 || *s.suffix.Load() == Cleaned) {
		// The cleaner's file is written even when empty, so that it replaces the old one at the swap.
		if sum.Txns, err = snap.txns.write(file(extTxn, s.flushed.txns)); err != nil {
			return err
		}
		s.flushed.txns = sum.Txns
	}

	sums := file(extSum, stored.Sums)
	sums.start = index.SumHeaderSize
	sums.header = func(c index.Count) []byte {
		h := index.SumHeader{BaseOffset: s.base, LogSize: sum.LogSize, Entries: c}
		return h.Encode()
	}
	if sum.Sums, err = writeEntries(sums, snap.sums, index.Sum.Encode); err != nil {
		return err
	}

	rafts := file(extRaft, stored.Rafts)
	rafts.start = index.SummarySize
	if !snap.staged {
		s.setFlushed(flushed{}) // until the write has succeeded, the file may hold either summary
		rafts.header = func(c index.Count) []byte {
			sum.Rafts = c
			return sum.Encode()
		}
	}
	if sum.Rafts, err = writeEntries(rafts, snap.rafts, index.Raft.Encode); err != nil {
		return err
	}

	if stored.LogSize == 0 {
		s.proved.Store(provedAll)
	}
	if !snap.staged {
		s.setFlushed(flushedBy(sum))
	}
	return nil
}

// forgetIndexes takes the summary away before bytes that it covers change. The others then vouch
// for nothing, and the next flush writes them anew.
func (s *Segment) forgetIndexes() error {
	if err := s.fs.Remove(s.path(extRaft)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.setFlushed(flushed{})
	return nil
}
