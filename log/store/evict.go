package store

import (
	"fmt"
	"log/slog"
	"math"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/internal/retention"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/vfs"
)

// locallyExpired applies local retention to the segments below an offset. It returns how many may go, the active one
// included, the offset after them, and the settings that ask for it.
func (l *Log) locallyExpired(below kafkaproto.Offset, nowMs int64) (n int, next kafkaproto.Offset, setting string) {
	c := l.config.Load()
	t := c.Tiering
	p := retention.Policy{Start: l.StartOffset(), Bytes: t.LocalBytes, HeldFrom: math.MaxInt64, Uploaded: true}
	if t.LocalAge > 0 {
		p.AgeMs = max(t.LocalAge.Milliseconds(), 1)
	}
	if l.store.space.tight.Load() {
		p.Start = max(p.Start, below)
	}
	_, infos := l.localInfos(nowMs)
	if n = retention.Expired(infos, p, below, nowMs); n > 0 {
		next = infos[n-1].Next
		age, bytes := retention.Limits(infos, n, p, nowMs)
		setting = limitSettings(age, c.LocalAgeSetting, bytes, c.LocalBytesSetting)
	}
	return n, next, setting
}

// evictable counts the local segments at the front that are uploaded, which is up to end, and may go, the active one included.
// Compacted segments go all at once (invariant B8 of package bucket).
func (l *Log) evictable(end kafkaproto.Offset, nowMs int64) int {
	if end <= l.FirstStored() {
		return 0
	}
	end = min(end, l.HighWatermark())
	n, next, _ := l.locallyExpired(end, nowMs)
	if n == 0 && !l.evicted() {
		return 0
	}
	view := l.list.View()
	switch compacted := view.CompactedAfter(next); {
	case compacted == 0:
		return n
	case l.evicted() && compacted <= end: // an earlier release has evicted a part of them
		return segmentAt(view.Local(), compacted)
	}
	return 0
}

// evict deletes the uploaded segments that local retention or a low disk gives up. The log start does not move.
func (l *Log) evict(nowMs int64) error {
	if l.Offline() != nil {
		return nil
	}
	l.dirMu.Lock()
	err := l.markRemote(l.remoteRecord(), false)
	l.dirMu.Unlock()
	n := l.evictable(l.uploadedEnd(l.Remote()), nowMs)
	if n == 0 || l.list.Pinned() {
		return err
	}
	segs := l.list.Local()
	if !l.affordsDeletion(segs[:min(n, len(segs))]) { // before the roll, whose files would stay
		return err
	}
	if n == len(segs) {
		if err := l.Roll(); err != nil && !vfs.IsNoSpace(err) {
			return err
		}
	}
	if err := l.Flush(); err != nil { // the recovery point must not lie in a deleted segment
		return err
	}
	announced := l.announceRemote(false)
	l.dirMu.Lock()
	defer l.dirMu.Unlock()
	return l.evictSegments(announced, nowMs)
}

// evictSegments makes the pointer and the local start durable, and then removes the files. It does nothing unless
// readers have the committed pointer. The caller holds dirMu.
func (l *Log) evictSegments(announced bucket.Pointer, nowMs int64) error {
	confirmed := l.uploadedEnd(l.Remote())
	n := l.evictable(confirmed, nowMs)
	cause := l.evictionCause(confirmed, nowMs)
	if !l.store.LowOnSpace() {
		n = l.list.Released(n)
	}
	l.mu.Lock()
	segs := l.list.Local()
	// After an interruption a mirror compares its last batch with the source, and that must not wait for object storage.
	// Only a low disk overrides this.
	if l.config.Load().Mirrored && !l.store.space.tight.Load() {
		n = min(n, segmentAt(segs, l.HighWatermark()-1))
	}
	if n = min(n, len(segs)-1); n <= 0 || l.mu.shut != nil || l.list.Pinned() {
		l.mu.Unlock()
		return nil
	}
	recs := l.windowLocked(segs[n], l.StartOffset())
	g, commit := l.committedLocked() // after windowLocked, so that it covers every entry that the window absorbs
	l.mu.Unlock()
	remote, start := g.RemoteAt(commit)
	remote.LocalStart = segs[n].BaseOffset()
	if recs == nil || remote.Pointer != announced || announced.State != bucket.Tiered || remote.LocalStart > announced.End {
		return nil
	}
	if l.list.View().CompactedAfter(remote.LocalStart) > 0 { // a reader or a mirror holds some of them
		return nil
	}
	if w, ok := recs[0].Body.(journal.Window); ok { // the record below hides the pointers before it from RemoteAt
		w.LogStart = max(w.LogStart, start)
		recs[0].Body = w
	}
	if err := l.saveProducers(); err != nil {
		return unlessStopped(err)
	}
	if err := l.syncBelow(announced.End); err != nil {
		return err
	}
	if err := l.syncEpochs(); err != nil { // without a journal, the marker alone deletes the segments
		return err
	}
	why := gate.CopyUpTo("the bucket", remote.LocalStart, confirmed)
	return l.Gate().Pass(fmt.Sprintf("local segments of %s before offset %d", l.tp, remote.LocalStart), why, func() error {
		l.markStart(false)
		if err := l.markRemote(remote, true); err != nil {
			return err
		}
		if err := l.commitWindow(append(recs, journal.Record{Group: l.id, Body: remote})); err != nil {
			return err
		}
		l.mu.Lock()
		g, commit := l.committedLocked()
		l.mu.Unlock()
		l.store.log.Info("deleted uploaded segments", "partition", l.tp.String(), "segments", n, "local_start", int64(remote.LocalStart), cause)
		return l.removeFirst(n, logStartAt(g, commit)) // tiering may have ended meanwhile
	})
}

// evictionCause is the log attribute that says why uploaded segments up to end are deleted.
func (l *Log) evictionCause(end kafkaproto.Offset, nowMs int64) slog.Attr {
	if l.store.space.tight.Load() {
		return slog.String("reason", "the disk is low on space")
	}

	_, _, setting := l.locallyExpired(min(end, l.HighWatermark()), nowMs)
	return causeOf(setting, "the bucket has them")
}

// remoteInfos describes the offsets below a view's local segments for retention, which counts each offset once. While
// the manifest is being loaded, all objects count as one, and retention runs again afterwards. They may hold a
// backfill, so they are then no older than localMs, the last write to the first local segment.
func (l *Log) remoteInfos(view *segments.View, localMs, nowMs int64) ([]segments.Info, error) {
	if !view.IsRemote(l.StartOffset()) {
		return nil, nil
	}
	infos, pending := view.RemoteInfos()
	if pending != nil {
		pending.Notify(l.retainSoon)
	}
	p := l.Remote() // after the view was taken, so it covers every object that has not expired
	for i := range infos {
		if p.State == bucket.Tiered {
			infos[i].MaxTimestamp = min(infos[i].MaxTimestamp, p.MaxTimestamp)
		}
		if unlisted := infos[i].WrittenMs < 0 && infos[i].Size > 0; unlisted {
			infos[i].MaxTimestamp = max(infos[i].MaxTimestamp, localMs)
		}
	}
	if pending == nil {
		l.written.remote.Limit(infos, retentionTimes(l.store, nowMs))
	}
	if last, local := &infos[len(infos)-1], view.Local()[0].BaseOffset(); last.Next > local {
		twice, err := bytesBetween(view.Local(), local, last.Next)
		if err != nil {
			return nil, err
		}
		last.Next, last.Size = local, max(last.Size-twice, 0)
	}
	return infos, nil
}

// expireEvicted applies retention to a single-replica log whose first records are only in the bucket. As in a
// replicated log, the log start moves first and the segments follow.
func (l *Log) expireEvicted(nowMs int64) error {
	l.mu.Lock()
	started := l.mu.started
	l.mu.Unlock()
	if !started || !l.evicted() {
		return nil
	}
	due, setting := l.startAllowed(nowMs)
	if due <= l.StartOffset() {
		return nil
	}
	return l.Gate().Pass(fmt.Sprintf("%s before offset %d", l.tp, due), retentionRule.Because(setting), func() error { return l.DeleteRecords(due) })
}

// unsharedStart returns this replica's log start if the end of tiering has raised it and the other replicas may not
// know, and 0 otherwise.
func (l *Log) unsharedStart() kafkaproto.Offset {
	g, start := l.raft.view.Load(), l.StartOffset()
	if start == 0 || g.Remote.LocalStart != start || l.Remote().State == bucket.Tiered {
		return 0
	}
	for _, side := range g.Sides {
		if at, err := journal.ParseLogStart(side.Data); side.Kind == journal.SideLogStart && err == nil && at >= start {
			return 0
		}
	}
	return start
}
