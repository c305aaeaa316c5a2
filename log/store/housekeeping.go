package store

import (
	"fmt"
	"syscall"

	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// blockBytes is the least that a file takes on the usual file systems, unless it is empty.
const blockBytes = 4 << 10

// logFilesBytes is what the small files of one log take when they are new: five indexes, two files of producer state and
// the epochs, at a block each. With thousands of logs that exceeds the reserve.
const logFilesBytes = 8 * blockBytes

// worthCompactingBytes is the size from which compacting a segment can free far more than the files of its roll take.
const worthCompactingBytes = 32 * logFilesBytes

// worthOverdraftBytes is the size from which a log is compacted below the floor.
const worthOverdraftBytes = 4 * logFilesBytes

// errReserved satisfies vfs.IsNoSpace, so that housekeeping treats the reserve as it treats the end of the disk.
var errReserved = fmt.Errorf("the remaining disk space is reserved (sluice.disk.reserve.bytes): %w", syscall.ENOSPC)

// housekeeping is the purpose of a write that no client has requested. It decides how much of the reserve the write may use.
type housekeeping uint8

const (
	// savesTime writes what a start or a lookup can also compute from the segments. It leaves the whole reserve.
	savesTime housekeeping = iota
	// keepsLimit holds the heap, the length of a recovery, or a deadline of compaction or retention. It leaves the half that
	// followers use.
	keepsLimit
	// freesSpace precedes a deletion. It leaves a quarter, like dead letters, so that internal logs can still grow.
	freesSpace
)

// floor returns the free space that must remain.
func (h housekeeping) floor(reserve int64) int64 {
	switch h {
	case savesTime:
		return reserve
	case keepsLimit:
		return reserve / 2
	default:
		return reserve / 4
	}
}

// admit returns errReserved unless housekeeping may take n more bytes of the disk. It asks the file system, because the
// estimate in space counts only batches, and one pass over all logs can use up the reserve before the next refresh.
func (s *Store) admit(h housekeeping, n int64) error {
	if s.o.Reserve <= 0 {
		return nil
	}

	free, err := s.fs.Free(s.o.Dir)
	if err != nil {
		return nil //nolint:nilerr // space.refresh reports it, and appends go on too.
	}
	if free/2 < s.o.Reserve && !s.space.tight.Load() {
		s.space.exhausted() // or producers would keep an allowance that housekeeping has spent
	}
	if free-n < h.floor(s.o.Reserve) {
		return errReserved
	}
	return nil
}

// admit is Store.admit, but exempts internal logs. The reserve exists for them, and only their compaction keeps it free.
func (l *Log) admit(h housekeeping, n int64) error {
	if l.config.Load().Internal {
		return nil
	}
	return l.store.admit(h, n)
}

// admitShrinking is admit for n more bytes of work that frees space and has some bytes written. Below the floor, the work
// may take a quarter of the free space, or the disk would stay full. A swap returns the space of the output. The small files
// of a log remain even if nothing was obsolete, so an overdraft limits their total.
func (l *Log) admitShrinking(written, n int64) error {
	s := l.store
	if l.config.Load().Internal { // see Log.admit
		return nil
	}
	if s.admit(freesSpace, n) == nil {
		s.space.shrinking.renew()
		return nil
	}

	free, err := s.fs.Free(s.o.Dir)
	if err != nil || l.Size() < worthOverdraftBytes {
		return errReserved
	}
	quarter := (free + written) / 4
	if written+n > quarter || !s.space.shrinking.take(l.id, logFilesBytes, quarter) {
		return errReserved
	}
	return nil
}

// rollFor is Roll for housekeeping. It also counts the files of earlier rolls that are not sealed yet. A roll that precedes
// a deletion asks affordsDeletion instead.
func (l *Log) rollFor(h housekeeping) error {
	if err := l.Offline(); err != nil {
		return err
	}
	l.mu.Lock()
	active := l.mu.active
	l.mu.Unlock()

	var err error
	n := l.store.janitor.backlog.diskBytes() + indexBytes(active)
	if h == keepsLimit && active.Size() >= worthCompactingBytes { // the limit is a deadline to shrink it
		h = freesSpace
	}
	if h == freesSpace && l.config.Load().Compact {
		err = l.admitShrinking(0, n)
	} else {
		err = l.admit(h, n)
	}
	if err != nil {
		return err
	}
	return l.Roll()
}

// RollToShrink is Roll for a segment that is to be compacted or deleted later. If the disk reserve cannot spare the files
// of the roll, the error satisfies vfs.IsNoSpace.
func (l *Log) RollToShrink() error { return l.rollFor(keepsLimit) }

// admitKeyIndex also takes n from the producers' allowance, because an index can be larger than the reserve.
func (s *Store) admitKeyIndex(n int64) error {
	err := s.admit(savesTime, n)
	if err == nil {
		s.space.written.Add(n)
		s.space.used.Add(n)
	}
	return err
}

// indexBytes estimates the disk space for writing a segment's indexes, and the other small files of its log.
func indexBytes(seg *segment.Segment) int64 {
	_, heapBytes := segment.Unflushed(seg)
	return logFilesBytes + heapBytes
}

// diskBytes estimates the disk space for writing the producer state, and the indexes that must precede it.
func (sc sidecar) diskBytes() int64 { return logFilesBytes + int64(len(sc.ours)+len(sc.kafka)) }

// saveProducers durably writes the producer state before the segments that could rebuild it are deleted. It has no
// floor, because an older state could leave a transaction open whose marker is deleted: affordsDeletion protects the reserve.
// Lack of space is no reason to keep the segments. The caller holds dirMu.
func (l *Log) saveProducers() error {
	if err := l.syncSidecar(l.snapshotNow()); !vfs.IsNoSpace(err) {
		return err
	}
	return nil
}

// closeSegment closes a segment. On a low disk it leaves the indexes of an active one to the next start.
func (l *Log) closeSegment(seg *segment.Segment) error {
	if !seg.Sealed() && l.admit(savesTime, indexBytes(seg)) != nil {
		return seg.CloseUnflushed()
	}
	return seg.Close()
}
