package store

import (
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/internal/commit"
	"github.com/sluicelog/sluice/log/journal"
)

// committer connects the logs of a store to package commit.
type committer struct {
	*commit.Committer
	s       *Store
	beganMs atomic.Int64 // start of the current round by Store.steady, or 0
	awaited awaitedSyncs
}

func newCommitter(s *Store) *committer { return &committer{Committer: commit.New(), s: s} }

func (c *committer) start() {
	s := c.s
	c.Start(commit.Options{
		FS: s.fs, Dir: s.o.Dir, Journal: s.journal, WAL: s.wal.Log, Clock: s.clock, Logger: s.log, Manual: s.o.knobs.manual,
		SyncFile: s.fds.sync, Busy: c.setBusy, Fail: s.fail, Err: s.Err, ErrStopped: ErrClosed,
		Priority: s.priority, Jobs: s.jobs, Appended: s.wal.appended.Load,
	})
	if !s.o.knobs.manual {
		s.wal.Start()
	}
}

// close runs the last round. Unless the directory has failed, it then checkpoints and removes the write-ahead log.
func (c *committer) close() {
	c.Stop()
	c.setBusy(true)
	if err := c.s.wal.Stop(c.s.Err() == nil); err != nil {
		_ = c.s.fail(err) // Close returns it
	}
}

func (c *committer) setBusy(busy bool) {
	if busy {
		c.beganMs.Store(c.s.stalls.clock.Millis())
	} else {
		c.beganMs.Store(0)
	}
}

// enqueue starts a sync of the log.
func (c *committer) enqueue(l *Log) {
	c.Add(&l.rounds)
	c.s.Push() // even if the log was queued, because AppendOptions.More starts no round
}

// background starts a sync of every relaxed log that needs one.
func (c *committer) background() {
	if c.AddDeferred() {
		c.s.Push()
	}
}

// Syncs returns the number of commit rounds and their total time.
func (s *Store) Syncs() (rounds int64, took time.Duration) {
	r := s.committer.Read()
	return r.Count, r.Time
}

func unlessGone(err error) error { return commit.UnlessGone(err) }

// target implements commit.Log. It holds how far the log will be synced when the current round ends.
type target struct {
	log    *Log
	end    kafkaproto.Offset
	mark   journal.Synced
	rolled bool
	ticket Ticket
	cuts   uint64
}

func (t *target) Prepare(p *commit.Plan) bool {
	l, m := t.log, &t.log.mu
	m.Lock()
	defer m.Unlock()
	defer l.dropTailLocked()
	*t = target{log: l, end: l.EndOffset(), rolled: len(m.unsynced) > 0 || m.dirDirty, ticket: l.raft.ticket, cuts: l.raft.cuts}
	record := l.raft.pos > l.store.journal.SyncedPos()
	if m.shut != nil || m.active == nil || t.end == l.SyncedOffset() && !t.rolled && !record && t.ticket == l.raft.told {
		return false
	}
	t.mark = l.markLocked()
	p.Bytes, m.tail.awaited = p.Bytes+m.tail.awaited, 0
	p.Journal = p.Journal || record
	p.Segments = append(p.Segments, m.unsynced...)
	if m.dirDirty {
		p.Dirs = append(p.Dirs, l.dir)
	}
	m.unsynced, m.dirDirty = nil, false
	switch {
	case m.active.Size() == 0 || t.end <= l.SyncedOffset():
	case !t.rolled && l.logTailLocked(p):
		p.Logged++
	default:
		p.Segments = append(p.Segments, m.active)
	}
	return true
}

func (t *target) Finish() (newPoint bool) {
	l := t.log
	l.mu.Lock()
	truncated := t.cuts != l.raft.cuts
	moved := !truncated && l.syncedLocked(t)
	if moved && l.mu.mark != t.mark {
		newPoint = !l.mu.markQueued
		l.mu.mark, l.mu.markQueued = t.mark, true
	}
	l.mu.Unlock()
	switch {
	case truncated: // the round covered bytes that are gone
		l.store.committer.enqueue(l)
	case moved:
		l.tell(Event{Kind: Synced, Offset: t.end, Ticket: t.ticket})
	}
	return newPoint
}

func (t *target) RecoveryPoint() []journal.Record {
	l := t.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.markQueued = false; l.mu.shut != nil {
		return nil
	}
	// With the newest mark goes how far entries are committed: that needs no sync of its own.
	recs := []journal.Record{{Group: l.id, Body: l.mu.mark}}
	if commit := l.raft.commit.Load(); l.raft.on.Load() && commit > l.raft.hinted {
		l.raft.hinted = commit
		recs = append(recs, journal.Record{Group: l.id, Body: journal.CommitHint{Index: commit}})
	}
	return recs
}

// voidMarksLocked keeps any recovery point that the committer has already read out of the journal. Recovery would
// report the bytes that the caller is about to remove as missing. The caller holds mu.
func (l *Log) voidMarksLocked() { l.store.committer.VoidRecoveryPoint(&l.rounds) }

// markLocked is the mark for everything written so far. The caller holds mu.
func (l *Log) markLocked() journal.Synced {
	m := &l.mu
	return journal.Synced{
		Offset: l.EndOffset(), Index: m.lastIndex, Segment: m.active.BaseOffset(),
		Position: m.active.Size(),
	}
}

// syncedLocked moves the synced offset up. The caller holds mu.
func (l *Log) syncedLocked(t *target) bool {
	if l.mu.shut != nil || int64(t.end) < l.synced.Load() {
		return false
	}
	moved := int64(t.end) > l.synced.Load()
	l.synced.Store(int64(t.end))
	moved = moved || t.ticket > l.raft.told
	l.raft.told = t.ticket
	return moved || t.rolled
}

// markAtEnd is the final mark of a log that was synced to its end; false when the journal has it.
func (l *Log) markAtEnd() (journal.Record, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.active == nil || l.Offline() != nil || !l.mu.started {
		return journal.Record{}, false
	}
	mark := l.markLocked()
	g, ok := l.store.journal.Group(l.id)
	if !ok || g.Synced == mark {
		return journal.Record{}, false
	}
	return journal.Record{Group: l.id, Body: mark}, true
}
