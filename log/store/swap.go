package store

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/internal/cleaner"
	"github.com/sluicelog/sluice/log/internal/wal"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/segment"
)

// errSwapped is in the chain of an error behind the point of no return: the new segment is in use,
// and the next start finishes the swap.
var errSwapped = cleaner.ErrSwapped

// indexExts are the files beside a segment's .log that can be made again.
var indexExts = [...]string{".index", ".timeindex", ".raftindex", ".txnindex", ".sum", ".keyindex"}

func segmentName(base kafkaproto.Offset) string { return fmt.Sprintf("%020d", base) }

// SyncOutput implements cleaner.Log.
func (l cleanerLog) SyncOutput(out *segment.Segment) error {
	return stepFailed(l.Log, "cleaned segment", out.Sync())
}

// swap puts a cleaned segment in the place of the group it was made from (ruling 8):
//
//  1. The new files are whole and synced, under .cleaned.
//  2. The journal says durably what will be swapped, and that raft's window begins behind it.
//  3. Readers find the new segment.
//  4. The old files become .deleted, the new ones get their names, the directory is synced.
//  5. The journal says that the swap is done, and the old files go.
//
// A crash before 2 leaves .cleaned files, which the next start removes; one behind it is finished
// by
// the next start (finishSwaps).
func (l *Log) swap(group []*segment.Segment, out *segment.Segment) error {
	if err := l.releaseWAL(wal.Background, group[len(group)-1].BaseOffset()); err != nil {
		return err
	}
	err := l.store.fds.sync(out.SyncAll)
	if err == nil {
		err = l.store.fs.SyncDir(l.dir)
	}
	if errors.Is(err, fs.ErrNotExist) { // the log was deleted, and no sync has failed
		return err
	}
	if err != nil {
		return l.store.fail(fmt.Errorf("sync cleaned segment of %s: %w", l.tp, err))
	}
	l.backdate(out, l.lastWrite(group))
	l.dirMu.Lock()
	defer l.dirMu.Unlock()
	intent, recs, err := l.swapRecords(group, out)
	if err != nil {
		return err
	}
	if err := l.commitWindow(recs); err != nil {
		if l.store.Err() != nil { // the intent may be on disk all the same: the new files must stay
			err = errors.Join(errSwapped, err, out.Close())
		}
		return err
	}
	if err := l.replace(group, out); err != nil {
		return errors.Join(errSwapped, err, out.Close())
	}
	var errs []error
	for _, seg := range group {
		errs = append(errs, seg.Delete())
	}
	if errs = append(errs, out.Rename("")); errors.Join(errs...) == nil {
		errs = append(errs, l.store.fs.SyncDir(l.dir))
	}
	if err := errors.Join(errs...); err != nil {
		err = fmt.Errorf("%w: %w", errSwapped, err)
		l.goOffline(fmt.Errorf("swap segments of %s: %w", l.tp, err))
		return err
	}
	// Durable before the next pass writes a file of the same name, which an open intent would take
	// for
	// the new segment.
	err = l.store.journalCommit([]journal.Record{{Group: l.id,
		Body: journal.SwapDone{ID: intent.ID}}})
	for _, seg := range group {
		l.removeRenamed(seg)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errSwapped, err)
	}
	return nil
}

// closeSwaps repeats the record of step 5 where it could not be written, so that another pass may begin. The caller holds
// dirMu and has found the log online, which it is not after a failure of steps 3 or 4.
func (l *Log) closeSwaps() error {
	g, known := l.store.journal.Group(l.id)
	if !known {
		return nil
	}

	var done []journal.Record
	for _, intent := range g.Swaps {
		if intent.Kind == journal.SwapCompact {
			done = append(done, journal.Record{Group: l.id, Body: journal.SwapDone{ID: intent.ID}})
		}
	}
	if len(done) == 0 {
		return nil
	}
	return l.store.journalCommit(done)
}

// swapRecords is what the journal must hold before the swap.
func (l *Log) swapRecords(group []*segment.Segment, out *segment.Segment) (journal.SwapIntent,
	[]journal.Record, error) {
	intent := journal.SwapIntent{Kind: journal.SwapCompact,
		Add: []string{segmentName(out.BaseOffset())}}
	for _, seg := range group {
		intent.Remove = append(intent.Remove, segmentName(seg.BaseOffset()))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.shut != nil {
		return intent, nil, l.mu.shut
	}
	if l.list.Pinned() {
		return intent, nil, errStop
	}
	if l.clean.PassEnd > l.compactionBound() { // the pointer has changed during the pass
		return intent, nil, errStop
	}
	segs := l.list.Local()
	at := slices.Index(segs, group[0])
	if at < 0 || len(segs) < at+len(group)+1 || !slices.Equal(segs[at:at+len(group)], group) {
		return intent, nil, errStop // retention was here
	}
	next := segs[at+len(group)]
	recs := l.windowLocked(next, 0)
	if recs == nil {
		return intent, nil, errStop
	}
	if w, ok := recs[0].Body.(journal.Window); !ok || w.FirstOffset < next.BaseOffset() ||
		w.FirstIndex == 0 {
		return intent, nil, fmt.Errorf("raft index of the segment at %d is not known",
			next.BaseOffset())
	}
	g, _ := l.store.journal.Group(l.id)
	intent.ID = nextSwap(g)
	return intent, append(recs, journal.Record{Group: l.id, Body: intent}), nil
}

// nextSwap is a number that no open swap has.
func nextSwap(g *journal.GroupState) (id uint64) {
	for _, s := range g.Swaps {
		id = max(id, s.ID)
	}
	return id + 1
}

// replace publishes the new segment.
func (l *Log) replace(group []*segment.Segment, out *segment.Segment) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.shut != nil {
		return l.mu.shut
	}
	l.list.Replace(group, out)
	return nil
}

// finishSwaps does what a crash left undone of swaps whose intent is in the journal. All indexes of
// the new segment are made anew: which renames the disk has kept is not known.
func (r *logRecovery) finishSwaps() error {
	if r.o.lost && len(r.g.Swaps) == 0 {
		return r.undoUnknownSwap()
	}
	for _, intent := range r.g.Swaps {
		var err error
		switch {
		case intent.Kind == journal.SwapCompact && len(intent.Add) == 1:
			err = r.finishSwap(intent)
		case intent.Kind == journal.SwapSnapshot && len(intent.Add) > 0:
			err = r.finishSnapshot(intent)
		default:
			return fmt.Errorf("swap %d of kind %d was begun by another release", intent.ID, intent.Kind)
		}
		if err != nil {
			return fmt.Errorf("finish swap of segment %s: %w", intent.Add[0], err)
		}
		r.changed = true
		r.recs = append(r.recs, journal.Record{Group: r.l.id,
			Body: journal.SwapDone{ID: intent.ID}})
	}
	return nil
}

// undoUnknownSwap takes back the old segments of a compaction whose intent was lost with the journal. The cleaned segment
// still has its suffix, so it is about to be removed.
func (r *logRecovery) undoUnknownSwap() error {
	fsys := r.l.store.fs
	files, err := segment.List(fsys, r.l.dir)
	if err != nil || len(files.Suffixed[segment.Cleaned]) == 0 {
		return nil // list reports the error
	}
	first := files.Suffixed[segment.Cleaned][0]
	if _, err := fsys.Stat(path.Join(r.l.dir, segmentName(first)+".log"+segment.Cleaned)); err != nil {
		return nil // it has replaced them
	}
	for _, base := range files.Suffixed[segment.Deleted] {
		if base < first || slices.Contains(files.Segments, base) {
			continue
		}
		r.changed = true
		if err := segment.RenameFiles(fsys, r.l.dir, base, segment.Deleted, ""); err != nil {
			return err
		}
	}
	return nil
}

func (r *logRecovery) finishSwap(intent journal.SwapIntent) error {
	base, err := r.removeSwapped(intent)
	if err != nil {
		return err
	}
	return r.placeSegment(base[0], segment.Cleaned)
}

// removeSwapped removes the old segments, but for those in whose place a new one comes, or has come:
// that is the new one's renaming. It gives the bases of the new ones.
func (r *logRecovery) removeSwapped(intent journal.SwapIntent) (add []kafkaproto.Offset, err error) {
	parse := func(names []string) (bases []kafkaproto.Offset) {
		for _, name := range names {
			base, e := strconv.ParseInt(name, 10, 64)
			if e != nil {
				err = kafkaproto.Corruptf("swap names segment %q", name)
			}
			bases = append(bases, kafkaproto.Offset(base))
		}
		return bases
	}
	add = parse(intent.Add)
	remove := parse(intent.Remove)
	if err != nil {
		return nil, err
	}
	for _, base := range remove {
		if slices.Contains(add, base) {
			continue
		}
		if err := r.removeSegment(base, "", gate.Recorded("a swap in the journal")); err != nil {
			return nil, err
		}
	}
	return add, nil
}

// placeSegment gives a new segment with the suffix its name, unless it has that already. What its
// indexes are called says nothing of it: a power cut takes renames in any order.
func (r *logRecovery) placeSegment(base kafkaproto.Offset, suffix string) error {
	fsys, name := r.l.store.fs, path.Join(r.l.dir, segmentName(base))
	err := fsys.Rename(name+".log"+suffix, name+".log")
	if errors.Is(err, fs.ErrNotExist) {
		if _, err = fsys.Stat(name + ".log"); errors.Is(err, fs.ErrNotExist) {
			return kafkaproto.Corruptf("neither the old nor the new segment %d exists", base)
		}
	}
	if err != nil {
		return err
	}
	for _, ext := range indexExts {
		for _, n := range []string{name + ext, name + ext + suffix} {
			if err := removeIfThere(fsys, n); err != nil {
				return err
			}
		}
	}
	r.swapped = append(r.swapped, base)
	return nil
}

// removeSegment removes the files of a segment that is not open.
func (r *logRecovery) removeSegment(base kafkaproto.Offset, suffix string, why gate.Reason) error {
	return r.l.Gate().Pass(path.Join(r.l.dir, segmentName(base)+".log"+suffix), why, func() error {
		return segment.RemoveFiles(r.l.store.fs, r.l.dir, base, suffix)
	})
}
