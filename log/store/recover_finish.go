package store

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

const maxEpochFile = 64 << 20

// finish puts the recovered log in place, and notes what the journal must be told.
func (r *logRecovery) finish() error {
	l := r.l
	if first, base := r.g.Window.FirstOffset, r.segs[0].BaseOffset(); !r.o.lost && base > first && r.index < r.g.Synced.Index {
		return kafkaproto.Corruptf("the Raft log starts at offset %d: %s", first, r.must.gone(first, base)) // deleted, but still counted
	}
	after := r.g.Clone() // as it will be behind the RESET
	if l.store.o.knobs.off.prefix {
		r.index = max(r.index, lastSide(after))
	}
	if !r.o.lost {
		if err := after.Apply(journal.Reset{Last: r.index}); err != nil {
			return kafkaproto.Corruptf("the log ends at raft index %d: %w", r.index, err)
		}
	}
	commit := r.commitIndex(after)
	if err := r.removeOrphans(); err != nil {
		return err
	}
	remote, start := after.RemoteAt(commit)
	start = startOf(start, r.segs[0].BaseOffset(), remote.Pointer)
	if start > r.end {
		return kafkaproto.Corruptf("the log starts at %d and ends at %d", start, r.end)
	}
	start, err := r.markedStart(start, replicated(after.Conf.State))
	if err != nil {
		return err
	}
	if r.o.lost {
		if err := r.renew(start, remote.Pointer); err != nil {
			return err
		}
	} else {
		r.record(after)
	}
	l.start.Store(int64(start))
	l.end.Store(int64(r.end))
	l.synced.Store(int64(r.end))
	l.setRemote(remote.Pointer)
	l.list.Reset(r.segs...)
	r.setWriter(after)
	if err := r.setCommitted(after, commit); err != nil {
		return err
	}
	epochs, err := r.epochs(after, start)
	if err != nil {
		return err
	}
	if l.epochs.Store(&epochs); !r.o.clean {
		l.store.janitor.epochs(l)
	}
	if n := len(epochs); n > 0 {
		l.term.Store(int32(epochs[n-1].Epoch))
	}
	return r.producers(r.segs[0].BaseOffset()) // what was deleted may be sent again
}

// record notes the RESET (R4) and the new mark.
func (r *logRecovery) record(after *journal.GroupState) {
	if r.o.state.Groups[r.l.id] == nil {
		return // made, and never started
	}
	if !r.o.clean && !r.l.store.o.knobs.off.reset {
		r.recs = append(r.recs, journal.Record{Group: r.l.id, Body: journal.Reset{Last: r.index}})
	}
	active := r.segs[len(r.segs)-1]
	mark := journal.Synced{
		Offset: r.end, Index: r.index, Segment: active.BaseOffset(), Position: active.Size(),
	}
	if after.Synced != mark {
		r.recs = append(r.recs, journal.Record{Group: r.l.id, Body: mark})
	}
}

// renew begins a new raft log behind records whose journal is lost: they become its snapshot.
func (r *logRecovery) renew(start kafkaproto.Offset, remote bucket.Pointer) error {
	l := r.l
	epochs, batches, err := r.scanEpochs(start, math.MaxInt64)
	if err != nil {
		return err
	}
	term := r.g.HardState.Term
	last := uint64(0)
	if n := len(epochs); n > 0 {
		last = uint64(max(epochs[n-1].Epoch, 0))
	}
	r.index = max(r.g.Synced.Index, r.g.Window.FirstIndex, uint64(batches)) + 1
	if n := len(r.g.Sides); n > 0 {
		r.index = max(r.index, r.g.Sides[n-1].Index)
		term = max(term, r.g.Sides[n-1].Term)
	}
	if start < r.segs[0].BaseOffset() && len(epochs) == 0 {
		last = remote.Manifest.Term // every batch is in the bucket
	}
	term = r.termAfterLoss(max(term, last, remote.Manifest.Term))
	active := r.segs[len(r.segs)-1]
	if active.Size() > 0 {
		seg, err := segment.Create(l.store.fs, l.dir, r.end, r.index+1, l.segmentOptions(""))
		if err != nil {
			return err
		}
		r.segs = append(r.segs, seg)
		r.changed = true
	}
	r.recs = append(r.recs,
		journal.Record{Group: l.id, Body: journal.Snap{Index: r.index, Term: last,
			NextOffset: r.end, LogStart: start, Remote: remote, LocalStart: evictedTo(start, r.segs[0].BaseOffset())}},
		journal.Record{Group: l.id, Body: journal.HardState{Term: term, Commit: r.index}},
		journal.Record{Group: l.id, Body: journal.Synced{Offset: r.end, Index: r.index,
			Segment: r.end}})
	return nil
}

// setWriter sets what the writer goes by, and has rolled segments sealed that were not.
func (r *logRecovery) setWriter(after *journal.GroupState) {
	l, m := r.l, &r.l.mu
	m.fresh = r.o.state.Groups[l.id] == nil && !r.o.lost
	m.active, m.lastIndex = r.segs[len(r.segs)-1], r.index
	if !replicated(after.Conf.State) {
		m.soloIndex = r.index
	}
	if !r.o.lost {
		for i := len(after.Sides) - 1; i >= 0 && m.lastNoop == 0; i-- {
			if after.Sides[i].Kind == journal.SideNoop {
				m.lastNoop = after.Sides[i].Index
			}
		}
	}
	now := l.store.steady.Millis()
	m.createdMs, m.appendedMs = now, now
	if st, err := l.store.fs.Stat(m.active.Path()); err == nil && !st.ModTime().IsZero() {
		m.appendedMs = st.ModTime().UnixMilli()
		if m.createdMs = min(now, m.appendedMs); clock.Trusted(l.store.clock) {
			m.appendedMs = m.createdMs
		}
	}
	for _, seg := range r.segs[:len(r.segs)-1] {
		if !seg.Sealed() {
			l.store.janitor.seal(l, seg, sidecar{})
		}
	}
}

// epochs gives the leader epochs from start on: the no-ops, and below the window what Kafka's
// checkpoint file says, or else the batches.
func (r *logRecovery) epochs(after *journal.GroupState,
	start kafkaproto.Offset) ([]segment.EpochStart, error) {
	var out []segment.EpochStart
	bound := after.Window.FirstOffset
	if r.o.lost {
		bound = r.end
	}
	if bound >= start && bound > 0 {
		var err error
		if out, err = r.oldEpochs(start, bound, after.Window.Term); err != nil {
			return nil, err
		}
	}
	if r.o.lost {
		return out, nil
	}
	if n, e := len(out), kafkaproto.LeaderEpoch(after.Window.Term); e > 0 && (n == 0 || out[n-1].Epoch < e) {
		out = append(out, segment.EpochStart{Epoch: e, Start: bound}) // in force there, and without a batch before
	}
	for _, s := range after.Sides {
		if s.Kind != journal.SideNoop {
			continue
		}
		e := segment.EpochStart{Epoch: kafkaproto.LeaderEpoch(s.Term), Start: s.AtOffset}
		for n := len(out); n > 0 && (out[n-1].Epoch >= e.Epoch || out[n-1].Start > e.Start); n-- {
			out = out[:n-1]
		}
		out = append(out, e)
	}
	return out, nil
}

// oldEpochs gives the epochs of [start, bound), of which the journal knows nothing any more, and those up
// to term that begin at bound and have no batch.
func (r *logRecovery) oldEpochs(start, bound kafkaproto.Offset, term uint64) ([]segment.EpochStart, error) {
	b, err := vfs.ReadFile(r.l.store.fs, path.Join(r.l.dir, windowEpochs), maxEpochFile)
	if errors.Is(err, fs.ErrNotExist) { // of an imported log, or one that lost it
		b, err = vfs.ReadFile(r.l.store.fs, path.Join(r.l.dir, segment.EpochFile), maxEpochFile)
	}
	var epochs []segment.EpochStart
	if err == nil {
		epochs, err = segment.ParseEpochs(b)
	}
	if err != nil || r.o.lost || len(epochs) == 0 {
		scanned, _, err := r.scanEpochs(start, bound)
		if base := r.segs[0].BaseOffset(); start < base {
			if len(epochs) == 0 {
				epochs, _ = segment.ReadEpochs(r.l.store.fs, r.l.dir) // the last copy on this disk, if it is readable
			}
			scanned = withEvictedEpochs(epochs, scanned, base)
		}
		return scanned, err
	}
	if epochs[0].Start > start { // it was written when the log start was higher, which is not known to be committed
		before, _, err := r.scanEpochs(start, min(epochs[0].Start, bound))
		if err != nil {
			return nil, err
		}
		for len(before) > 0 && before[len(before)-1].Epoch >= epochs[0].Epoch {
			if last := before[len(before)-1]; last.Epoch == epochs[0].Epoch {
				epochs[0].Start = last.Start // the file had clipped this epoch to the higher log start
			}
			before = before[:len(before)-1]
		}
		epochs = append(before, epochs...)
	}
	n := 0
	for n < len(epochs) && (epochs[n].Start < bound || epochs[n].Start == bound && uint64(epochs[n].Epoch) <= term) {
		n++
	}
	return epochs[:n:n], nil
}

// scanEpochs finds the leader epochs of the batches in [start, bound), and counts the batches.
func (r *logRecovery) scanEpochs(start, bound kafkaproto.Offset) ([]segment.EpochStart, int, error) {
	var out []segment.EpochStart
	batches := 0
	for _, seg := range r.segs {
		if seg.BaseOffset() >= bound {
			break
		}
		_, err := seg.ScanHeaders(0, func(h batch.Header, _ int64) error {
			batches++
			if n := len(out); r.o.lost && n > 0 && h.LeaderEpoch < out[n-1].Epoch { // A new journal would adopt the corrupt one.
				return kafkaproto.Corruptf("%s: the batch at offset %d has leader epoch %d after %d", seg.Path(), h.BaseOffset, h.LeaderEpoch, out[n-1].Epoch)
			}
			if n := len(out); h.LastOffset() >= start && h.BaseOffset < bound && (n == 0 ||
				out[n-1].Epoch < h.LeaderEpoch) {
				out = append(out, segment.EpochStart{Epoch: h.LeaderEpoch, Start: max(h.BaseOffset,
					start)})
			}
			return nil
		})
		if err != nil {
			return nil, 0, err
		}
	}
	return out, batches, nil
}

// producers loads the newest producer state and replays the log behind it.
func (r *logRecovery) producers(start kafkaproto.Offset) error {
	l := r.l
	state, from, ahead, err := l.loadProducers(start, r.end)
	if err == nil && from == start && r.o.lost {
		state, from, err = l.importProducers(state, start, r.end)
	}
	if err != nil {
		return err
	}
	l.hw.Store(max(l.hw.Load(), int64(min(state.Committed(), r.end))))
	if err := r.replay(state, from, from == start && state.Len() == 0); err != nil {
		return err
	}
	if from == r.end && from > start {
		l.sidecarAt.Store(int64(r.end))
	}
	l.prod.state = state.Replaces(l.prod.state)
	if err := r.aborted(from); err != nil {
		return err
	}
	l.publishTxnLocked()
	if ahead {
		r.changed = true
		err := l.replaceSidecars(r.end, l.takeSnapshotLocked(r.end))
		if vfs.IsNoSpace(err) { // without the state rather than with a wrong one
			err = l.replaceSidecars(r.end, sidecar{})
		}
		if err != nil {
			return fmt.Errorf("replace producer state: %w", err)
		}
	}
	return r.noteCheckpoint(from)
}

// aborted makes those lists of aborted transactions again that are damaged, or that do not reach to
// the offset from which the producer state was replayed.
func (r *logRecovery) aborted(from kafkaproto.Offset) error {
	l := r.l
	var lost []*segment.Segment
	for _, seg := range r.segs {
		to, recovered := r.txnsTo[seg]
		var err error
		if !segment.Cataloged(seg) { // otherwise its first reader checks the list
			_, err = seg.AbortedList().Last()
		}
		switch {
		case kafkaproto.IsCorrupt(err), recovered && to < min(seg.NextOffset(), from), r.partial(seg),
			slices.Contains(r.swapped, seg.BaseOffset()):
			lost = append(lost, seg)
		case err != nil:
			return err
		}
	}
	if err := l.rebuildAborted(lost...); err != nil {
		return err
	}
	for _, seg := range slices.Backward(r.segs) {
		last, err := lastAbortedIn(l, seg)
		if err != nil {
			return err
		}
		if last >= 0 {
			l.lastAborted.Store(int64(last))
			break
		}
	}
	return nil
}

// partial reports whether a sealed segment has only a part of its list. It gets the whole list in
// one piece, as what is written of a sealed segment counts as whole.
func (r *logRecovery) partial(seg *segment.Segment) bool {
	to, recovered := r.txnsTo[seg]
	return recovered && seg.Sealed() && to < seg.NextOffset()
}

// replay brings the state up to the log end, and adds the aborted transactions that it finds to their lists.
func (r *logRecovery) replay(state *producer.State, from kafkaproto.Offset, noSnapshot bool) error {
	l := r.l
	replay := producerReplay{
		state: state, from: from, to: r.end, hw: l.HighWatermark(), nowMs: l.store.steady.Millis(), aborted: r.restoreAborted,
	}
	if noSnapshot && !r.crashedBeforeCheckpoint() { // The log may name far more producers than were ever known at once.
		nowMs := max(l.store.nowMs(), min(replay.nowMs, l.mu.appendedMs))
		replay.forget = func(before kafkaproto.Offset) { state.ExpireByTimestamp(nowMs, before) }
	}
	return replay.run(r.segs)
}

// crashedBeforeCheckpoint reports whether the log lacks producer state because none was due yet. Each of its producers
// may then still retry, whatever its timestamps say. Indexes are written before any producer state.
func (r *logRecovery) crashedBeforeCheckpoint() bool {
	size := r.l.list.View().LocalSize()
	crashed := !r.o.clean && !r.o.lost
	return crashed && r.walked >= size && size <= max(r.l.store.o.CheckpointBytes, defaultCheckpointBytes)
}

// restoreAborted puts an entry that replay found on the list of its segment. A sealed segment that lacks it becomes partial.
func (r *logRecovery) restoreAborted(a segment.AbortedTxn) error {
	seg := findSegment(r.segs, a.LastOffset)
	if seg == nil || r.partial(seg) {
		return nil
	}
	if !seg.Sealed() {
		return seg.AppendAborted(a)
	}

	last, err := seg.AbortedList().Last()
	if kafkaproto.IsCorrupt(err) || (err == nil && last < a.LastOffset) {
		r.txnsTo[seg] = seg.BaseOffset()
		return nil
	}
	return err
}
