package store

import (
	"errors"
	"io/fs"
	"math"
	"path"
	"sync/atomic"

	"github.com/valyala/bytebufferpool"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/internal/commit"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/internal/wal"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// maxTailBytes is the most that one log puts into the write-ahead log in one round. Above it, writing the bytes
	// twice costs more than syncing the segment.
	maxTailBytes = wal.MaxEntry
	// maxDirectTailBytes replaces maxTailBytes while syncing the segments is measured to be cheaper.
	maxDirectTailBytes = 4 << 10
	// The tails of all logs together may take minBufferedBytes, or one bufferedShare-th as much as the write buffers.
	minBufferedBytes, bufferedShare = 8 << 20, 4
	// busyAppends is how many appends in a row, at most tickEvery apart, make a log busy enough to buffer them.
	busyAppends = 16
)

// writeAhead connects the logs of a store to its write-ahead log.
type writeAhead struct {
	*wal.Log
	kept        keptEntries
	maxBuffered int64
	buffered    atomic.Int64
	appended    atomic.Int64 // bytes of all appends, copied or not
	buffers     bytebufferpool.Pool
}

// walTail is a copy of what was appended to a log since the last commit round. The log's mu guards it.
type walTail struct {
	buf     *bytebufferpool.ByteBuffer // nil if empty
	file    *walSegment
	pos     int64             // of buf in the segment
	from    kafkaproto.Offset // the log end before buf
	dense   int               // bytes of buf that are compressed batches
	awaited int64             // bytes that wait for the next round, copied or not
	bypass  bool              // an append was not copied, so the next round syncs the segment
	streak  uint8             // appends towards busyAppends
	early   kafkaproto.Offset // the end of the last batch with AppendOptions.Early
}

func newWriteAhead(s *Store) *writeAhead {
	maxBuffered := max(minBufferedBytes, memory.WriteBufferBytes()/bufferedShare)
	return &writeAhead{kept: keptEntries{s: s}, maxBuffered: maxBuffered, Log: wal.New(s.home.place(wal.Options{
		FS: s.fs, Dir: path.Join(s.o.Dir, wal.DirName), Clock: s.clock, Logger: s.log, MaxBytes: s.o.WALBytes, Jobs: s.jobs,
		Gate: s.o.Gate, Reserve: s.o.Reserve, SyncMany: s.syncMany, OnFailed: func(err error) { _ = s.fail(err) },
		MayCompress: func() bool { return s.formatLevel() >= feature.Level9 && s.o.WALCompression != "never" },
		Compress:    func() bool { return s.o.WALCompression == "always" || s.committer.Read().Narrow },
		Spreads:     func() bool { return takesHints(s.o.FS, s.o.Dir) },
		Priority:    s.priority, SyncWritten: func(n int, sync func(int) error) error { return syncWritten(s, n, sync) },
	}))}
}

// takesHints reports whether a directory's file system starts writeback on request. A simulated one does.
func takesHints(fsys vfs.FS, name string) bool {
	dir, err := vfs.Open(fsys, name)
	if err != nil {
		return true
	}
	defer dir.Close()
	return vfs.OSFile(dir) == nil || pace.TakesHints(vfs.OSFile(dir))
}

// syncWritten is syncMany, but leaves buffered appends in memory if it can.
func syncWritten(s *Store, n int, sync func(i int) error) error {
	if err := s.Err(); err != nil { // a sync that follows a failed one proves nothing
		return err
	}
	if err := s.o.FS.SyncFS(s.o.Dir); !errors.Is(err, vfs.ErrUnsupported) {
		return err
	}
	return s.syncMany(n, sync)
}

// usesWAL reports whether the log's small appends may go to the write-ahead log.
func (l *Log) usesWAL() bool {
	s := l.store
	return s.formatLevel() >= feature.Level5 && s.o.WALBytes >= 0 && (l.raft.on.Load() || !l.config.Load().Essential)
}

// writeLocked appends b to the active segment, before the log end moves. awaited means that b is not acknowledged before
// the next round has synced it. Other appends are left to the background sync. The caller holds mu.
func (l *Log) writeLocked(b batch.Batch, index uint64, awaited bool, nowMs int64) (buffered bool, err error) {
	active, t := l.mu.active, &l.mu.tail
	pos, size := active.Size(), int64(len(b))
	logged := awaited && l.fitsTailLocked(size)
	if nowMs-l.mu.appendedMs > tickEvery.Milliseconds() {
		t.streak = 0
	}
	t.streak = min(t.streak+1, busyAppends)
	overflowed := awaited && t.bypass // The round will sync the segment, and so write these appends in one piece.
	switch busy := t.streak == busyAppends || l.store.o.knobs.manual; {
	case l.config.Load().Essential:
		err = l.store.WithBallast(func() error { return active.Append(b, index) })
	case (logged || overflowed) && busy && b.BaseOffset() >= t.early:
		buffered, err = true, active.AppendBuffered(b, index)
	default:
		err = active.Append(b, index)
	}
	if err != nil {
		return false, err
	}
	l.store.space.used.Add(size)
	l.store.wal.appended.Add(size)
	l.keys.Appended(active, b, pos)
	if awaited {
		t.awaited += size
	}
	if awaited && !l.config.Load().Internal {
		l.store.committer.awaited.note(nowMs)
	}
	if logged {
		l.copyToTailLocked(b, pos)
	} else if l.usesWAL() {
		l.dropTailLocked()
		t.bypass = true
	}
	return buffered, nil
}

// fitsTailLocked reports whether the next append can go to the write-ahead log.
func (l *Log) fitsTailLocked(size int64) bool {
	t, limit := &l.mu.tail, int64(maxTailBytes)
	if t.bypass || !l.usesWAL() || t.buf != nil && t.file.seg != l.mu.active {
		return false
	}
	if l.store.committer.PrefersSegments() {
		limit = maxDirectTailBytes
	}
	if t.buf != nil {
		limit -= int64(t.buf.Len())
	}
	return size <= limit && l.store.wal.buffered.Load()+size <= l.store.wal.maxBuffered
}

// copyToTailLocked notes that b was appended at pos of the active segment.
func (l *Log) copyToTailLocked(b batch.Batch, pos int64) {
	w, t := l.store.wal, &l.mu.tail
	if t.buf == nil {
		t.buf, t.pos, t.from = w.buffers.Get(), pos, l.EndOffset()
		if t.file == nil || t.file.seg != l.mu.active {
			t.file = &walSegment{l.store, l.mu.active}
		}
	}
	t.buf.B = append(t.buf.B, b...)
	if b.Codec() != batch.None {
		t.dense += len(b)
	}
	w.buffered.Add(int64(len(b)))
}

func (l *Log) dropTailLocked() {
	w, t := l.store.wal, &l.mu.tail
	if t.buf != nil {
		w.buffered.Add(-int64(t.buf.Len()))
		w.buffers.Put(t.buf)
	}
	t.buf, t.dense, t.bypass = nil, 0, false
}

// logTailLocked adds the tail to the write-ahead log if it holds everything after the synced offset. The caller holds
// mu, and must sync the active segment if the result is false.
func (l *Log) logTailLocked(p *commit.Plan) bool {
	t, active := &l.mu.tail, l.mu.active
	if t.buf == nil || t.file.seg != active || t.from != l.SyncedOffset() || t.pos+int64(t.buf.Len()) != active.Size() {
		return false
	}
	if t.buf.Len() > maxDirectTailBytes && p.Diverts() {
		return false
	}

	id := wal.SegmentID{Partition: l.id, Base: active.BaseOffset()}
	return l.store.wal.Add(wal.Entry{Segment: id, Position: t.pos, Data: t.buf.B, Dense: 2*t.dense > t.buf.Len()}, t.file)
}

// releaseWALLocked must precede any change to existing bytes of the log's segments, or a replay would undo the
// change. The caller holds mu.
func (l *Log) releaseWALLocked() error {
	l.dropTailLocked()
	return l.releaseWAL(wal.Urgent, math.MaxInt64)
}

// releaseWAL drops the entries of the segments up to lastBase. For rolled segments the caller need not hold mu.
func (l *Log) releaseWAL(urgency wal.Urgency, lastBase kafkaproto.Offset) error {
	s := l.store
	if s.o.knobs.off.walRelease {
		return nil
	}
	if err := s.wal.Release(urgency, wal.SegmentID{Partition: l.id, Base: lastBase}); err != nil {
		return s.fail(err)
	}
	return nil
}

// walSegment implements wal.Segment.
type walSegment struct {
	store *Store
	seg   *segment.Segment
}

// Sync also handles a segment that is being deleted. A power loss could undo the deletion, so either the file or its
// absence must be durable before the write-ahead log forgets it.
func (w *walSegment) Sync() error {
	s := w.store
	if err := s.Err(); err != nil { // a sync that follows a failed one proves nothing
		return err
	}
	err := s.fds.sync(w.seg.Sync)
	if errors.Is(err, segment.ErrGone) {
		err = s.fds.sync(func() error { return syncFile(s.fs, w.seg.Path()) })
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = s.fs.SyncDir(path.Dir(w.seg.Path()))
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = s.fs.SyncDir(s.o.Dir)
	}
	return err
}

// StartWriteback implements wal.Segment.
func (w *walSegment) StartWriteback() error { return commit.StartWriteback(w.seg) }

// WALStats returns the counters of the write-ahead log.
func (s *Store) WALStats() wal.Stats {
	stats := s.home.stats()
	r := s.committer.Read()
	stats.Load = wal.Load{
		Bytes: s.wal.appended.Load(), DataDir: s.o.Dir, OwnDir: s.o.WALDir, Saturated: r.Saturated, Syncs: r.Syncs, Rounds: r.Rounds,
	}
	return stats
}
