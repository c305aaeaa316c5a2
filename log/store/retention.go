package store

import (
	"errors"
	"fmt"
	"log/slog"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/internal/retention"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// retain deletes what is too old or too much, in every log.
func (s *Store) retain() {
	for _, l := range s.Logs() {
		l.retainOrRetry()
	}
}

// retainOrRetry applies retention, and has the janitor repeat it after a failure.
func (l *Log) retainOrRetry() {
	l.store.janitor.retries.Run(jobs.Job{Name: "retention", Partition: l.tp}, func() error {
		err := l.retain(l.store.nowMs())
		if err == nil || l.Offline() != nil {
			return nil
		}
		if !vfs.IsNoSpace(err) || l.store.space.retentionWarning.allow(l.store.clock.Now(), warnEvery) {
			l.store.log.Warn("failed to apply retention; retrying", "partition", l.tp.String(), "error", err)
		}
		return jobFailure(err)
	})
}

// retain deletes the log's old segments, and forgets producers that are long gone. The active
// segment is rolled first when it is to go as well (ruling 15).
func (l *Log) retain(nowMs int64) error {
	defer l.markBackfill()
	return errors.Join(l.expire(nowMs), l.evict(nowMs))
}

func (l *Log) expire(nowMs int64) error {
	if l.Offline() != nil {
		return nil
	}
	l.expireProducers(nowMs)
	if err := l.rollIfAged(); err != nil {
		return err
	}
	if l.raft.on.Load() {
		if due, setting := l.startAllowed(nowMs); due > l.StartOffset() {
			l.tell(Event{Kind: StartDue, Offset: due, Setting: setting}) // the leader's engine proposes it (ruling 15)
		} else if start := l.unsharedStart(); start > 0 {
			l.tell(Event{Kind: StartDue, Offset: start})
		}
	} else if err := l.expireEvicted(nowMs); err != nil {
		return err
	}
	n, _ := l.deletable(nowMs)
	if l.list.Pinned() {
		return nil // a snapshot of it is being shipped
	}
	segs := l.list.Local()
	if n == 0 || !l.affordsDeletion(segs[:min(n, len(segs))]) { // before the roll, whose files would stay
		return nil
	}
	if n == len(segs) {
		if err := l.Roll(); err != nil && !vfs.IsNoSpace(err) { // the others go all the same
			return err
		}
	}
	// A mark that points into a segment that goes would be worthless: sync, and write a new one.
	if err := l.Flush(); err != nil {
		return err
	}
	l.dirMu.Lock()
	defer l.dirMu.Unlock()
	return l.deleteSegments(nowMs)
}

// expired applies the retention rule to the local segments, or to all. It returns how many may go, the active one
// included, the offset after them, and the settings that ask for it.
func (l *Log) expired(onlyLocal bool, p retention.Policy, nowMs int64) (n int, next kafkaproto.Offset, setting string) {
	allowed := l.Gate().Allows(retentionRule) // before the settings, which change before they are confirmed
	c := l.config.Load()
	if c.Delete && allowed {
		if p.Bytes = c.RetentionBytes; c.RetentionAge > 0 {
			p.AgeMs = max(c.RetentionAge.Milliseconds(), 1)
		}
	}
	hw := l.HighWatermark() // before appendedMs, which must be the time of every record that may expire
	view, infos := l.localInfos(nowMs)
	p.Backfill = l.backfill.update(infos, p.AgeMs, l.StartOffset())
	if !onlyLocal && (p.AgeMs > 0 || p.Bytes > 0) {
		if l.remote.oldest.Load().retained(view, p, retentionTimes(l.store, nowMs)) {
			return 0, 0, ""
		}
		remote, err := l.remoteInfos(view, infos[0].WrittenMs, nowMs)
		if err != nil {
			return 0, 0, "" // a segment has just gone, or the next read reports the fault
		}
		infos = append(remote, infos...)
		l.remote.oldest.Store(findOldestObject(view, remote, retention.Expired(infos, p, hw, nowMs)))
	}
	if n = retention.Expired(infos, p, hw, nowMs); n > 0 {
		next = infos[n-1].Next
		age, bytes := retention.Limits(infos, n, p, nowMs)
		setting = limitSettings(age, c.AgeSetting, bytes, c.BytesSetting)
	}
	return n, next, setting
}

// limitSettings joins the settings of the limits that were exceeded.
func limitSettings(age bool, ageSetting string, bytes bool, bytesSetting string) string {
	switch {
	case age && bytes:
		return ageSetting + ", " + bytesSetting
	case age:
		return ageSetting
	case bytes:
		return bytesSetting
	}
	return ""
}

// causeOf is the log attribute for deleted segments: the setting if there is one, or else the other reason.
func causeOf(setting, otherwise string) slog.Attr {
	if setting != "" {
		return slog.String("setting", setting)
	}
	return slog.String("reason", otherwise)
}

// deletable counts the local segments at the front that may go, the active one included.
func (l *Log) deletable(nowMs int64) (n int, setting string) {
	p := retention.Policy{Start: l.decidedStart(), HeldFrom: -1}
	if l.appliesLimits() {
		p.HeldFrom = l.mayExpire()
	}
	n, _, setting = l.expired(true, p, nowMs)
	return n, setting
}

// appliesLimits reports whether retention deletes segments directly. Otherwise the leader moves the log start first.
func (l *Log) appliesLimits() bool { return !l.raft.on.Load() && !l.evicted() }

// decidedStart is the log start, or the one that Obsolete has announced.
func (l *Log) decidedStart() kafkaproto.Offset {
	return max(l.StartOffset(), min(kafkaproto.Offset(l.raft.obsolete.offset.Load()), l.HighWatermark()))
}

// retainSoon has the janitor look what may go.
func (l *Log) retainSoon() {
	l.store.janitor.post(l.retainOrRetry)
}

// startDue is where the log of a replicated partition would begin if what is too old or too much were
// gone.
func (l *Log) startDue(nowMs int64) (due kafkaproto.Offset, setting string) {
	start := l.StartOffset()
	_, due, setting = l.expired(false, retention.Policy{Start: start, HeldFrom: math.MaxInt64}, nowMs)
	return max(start, due), setting
}

// startAllowed is startDue within the holds. A log that is held at its start needs no manifest.
func (l *Log) startAllowed(nowMs int64) (due kafkaproto.Offset, setting string) {
	if held := l.mayExpire(); held <= l.StartOffset() {
		return held, ""
	}
	due, setting = l.startDue(nowMs)
	return min(due, l.mayExpire()), setting
}

// deleteSegments removes the segments at the front that may go. The window and the log start are
// durable before the first file goes (ruling 15). The caller holds dirMu.
func (l *Log) deleteSegments(nowMs int64) error {
	n, setting := l.deletable(nowMs)
	if !l.store.LowOnSpace() {
		n = l.list.Released(n)
	}
	l.mu.Lock()
	segs := l.list.Local()
	n = min(n, len(segs)-1)
	if n <= 0 || l.mu.shut != nil || l.list.Pinned() {
		l.mu.Unlock()
		return nil
	}
	kept := segs[n]
	start := max(l.StartOffset(), kept.BaseOffset())
	recs := l.windowLocked(kept, start)
	l.mu.Unlock()
	if recs == nil {
		return nil
	}
	if err := l.saveProducers(); err != nil {
		return unlessStopped(err)
	}
	why := gate.BeforeStart(segs[n-1].NextOffset(), l.decidedStart())
	if !l.Gate().Allows(why) && l.appliesLimits() {
		why = retentionRule
	}
	return l.Gate().Pass(fmt.Sprintf("segments of %s before offset %d", l.tp, start), why, func() error {
		if err := l.commitWindow(recs); err != nil {
			return err
		}
		l.store.log.Info("deleted segments", "partition", l.tp.String(), "segments", n, "start",
			int64(start), causeOf(setting, "the log start has passed them"))
		return l.removeFirst(n, start)
	})
}

// removeFirst raises the log start and removes the first n segments, once the journal allows both. The caller holds dirMu.
func (l *Log) removeFirst(n int, start kafkaproto.Offset) error {
	moved := l.raiseStart(start)
	l.mu.Lock()
	gone := l.list.DeleteFirst(n)
	l.mu.Unlock()
	if moved {
		l.tell(Event{Kind: StartMoved, Offset: start})
	}
	var errs []error
	for _, seg := range gone {
		errs = append(errs, l.discardSegment(seg))
	}
	return errors.Join(errs...)
}

// commitWindow makes recs, of windowLocked, durable, and before them what the journal forgets with
// them. The caller holds dirMu.
func (l *Log) commitWindow(recs []journal.Record) error {
	if w, ok := recs[0].Body.(journal.Window); ok {
		if err := l.syncBelow(w.FirstOffset); err != nil {
			return err
		}
	}
	if err := l.syncEpochs(); err != nil {
		return err
	}
	if err := l.store.journalCommit(recs); err != nil {
		return err
	}
	l.refreshView()
	return nil
}

// raiseStart moves the log start up; false when it is there already.
func (l *Log) raiseStart(start kafkaproto.Offset) bool {
	for {
		old := l.start.Load()
		if int64(start) <= old {
			return false
		}
		if l.start.CompareAndSwap(old, int64(start)) {
			l.store.janitor.epochs(l) // the first kept epoch begins at the start
			return true
		}
	}
}

// windowLocked gives the records that let raft's window begin at seg, with the newest synced mark;
// nil when it may not begin there now, since what lies below is not known to be committed and applied.
// start, when above zero, is the new log start. The caller holds mu.
func (l *Log) windowLocked(seg *segment.Segment, start kafkaproto.Offset) []journal.Record {
	g, ok := l.store.journal.Group(l.id)
	if !ok {
		return nil
	}
	// Before StartReplica only the journal knows that the log is replicated, and what is committed.
	inGroup := replicated(g.Conf.State)
	commit := l.raft.commit.Load()
	if !l.raft.on.Load() {
		commit = clampCommit(g, provenCommit(g), l.mu.lastIndex)
	}
	w := g.Window
	w.FirstIndex, w.LogStart = g.FirstIndex(), start
	if seg.BaseOffset() > w.FirstOffset {
		w.FirstOffset = seg.BaseOffset()
		if w.FirstIndex = seg.BaseIndex(); seg.Size() == 0 {
			w.FirstIndex = l.mu.lastIndex + 1
		}
		if inGroup && w.FirstIndex > commit+1 {
			// Side entries in front of seg may still be cut off: the window begins with the first.
			w.FirstIndex = commit + 1
			if side, ok := sideAt(g, w.FirstIndex); !ok || side.AtOffset < seg.BaseOffset() {
				return nil
			}
		}
		w.Term, _ = g.TermAt(w.FirstIndex - 1)
	}
	if inGroup && w.FirstIndex-1 > confAppliedTo(g) {
		return nil
	}
	recs := []journal.Record{{Group: l.id, Body: w}}
	if m := l.mu.mark; m != (journal.Synced{}) && m != g.Synced {
		recs = append(recs, journal.Record{Group: l.id, Body: m})
	}
	return recs
}

// DeleteRecords moves the log start up to to, durably (row 46). It is a side entry of the raft log,
// and so holds up appends until the journal is synced (R1). Segments below go later.
func (l *Log) DeleteRecords(to kafkaproto.Offset) error {
	if err := l.Offline(); err != nil {
		return err
	}
	if to <= l.StartOffset() {
		return nil
	}
	if to > l.EndOffset() {
		return kafkaproto.Faultf(kerr.OffsetOutOfRange,
			"cannot delete records of %s up to %d: it ends at %d",
			l.tp, to, l.EndOffset())
	}
	// The start must not outlive the records that it stands for.
	if err := l.Flush(); err != nil {
		return err
	}
	moved, err := l.logStartEntry(to)
	if err != nil {
		return fmt.Errorf("delete records of %s up to %d: %w", l.tp, to, err)
	}
	if moved {
		l.dirMu.Lock()
		l.markStart(true)
		l.dirMu.Unlock()
		l.tell(Event{Kind: StartMoved, Offset: to})
		l.retainSoon()
	}
	return nil
}

func (l *Log) logStartEntry(to kafkaproto.Offset) (moved bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.soloEntryLocked(journal.SideLogStart, journal.LogStartData(to)); err != nil {
		return false, err
	}
	return l.raiseStart(to), nil
}

// soloEntryLocked durably appends a non-data entry to a single-replica log. The caller holds mu.
func (l *Log) soloEntryLocked(kind journal.SideKind, data []byte) error {
	switch {
	case l.mu.shut != nil:
		return l.mu.shut
	case l.raft.on.Load():
		return ErrReplicated
	case !l.mu.started:
		return errors.New("no term has begun: call StartSolo first")
	}
	if err := l.syncBelow(l.EndOffset()); err != nil { // recovery drops an entry that follows a lost batch
		return err
	}
	side := journal.Side{
		Index: l.mu.lastIndex + 1, Term: uint64(l.Term()), Kind: kind,
		AtOffset: l.EndOffset(), Data: data,
	}
	if err := l.store.journalCommit([]journal.Record{{Group: l.id, Body: side}}); err != nil {
		return err // not in the journal, or the whole directory has stopped
	}
	l.mu.lastIndex++
	return nil
}
