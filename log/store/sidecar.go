package store

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// Sidecars hold the producer state as it was at the log end that is in their name.
const (
	sidecarExt  = ".producers" // ours: five batches per producer, the authority (ruling 16)
	snapshotExt = ".snapshot"  // Kafka's, for its tools
	// keptSidecars is how many of each are kept: when the newest is damaged, the one before serves.
	keptSidecars = 2
	maxSidecar   = 1 << 30
)

// sidecar is the producer state at a log end.
type sidecar struct {
	end      kafkaproto.Offset
	state    *producer.State // a clone; nil in the zero sidecar
	forKafka bool
	cuts     uint64 // truncations before it was taken

	ours, kafka []byte // see encoded
}

// encoded fills in the content of the files. That takes time for each producer, so the caller should not hold mu or prod.
func (sc sidecar) encoded() sidecar {
	if sc.ours != nil {
		return sc
	}

	sc.ours = sc.state.Snapshot(sc.end)
	if sc.forKafka {
		sc.kafka = sc.state.WriteKafkaSnapshot()
	}
	return sc
}

func sidecarName(end kafkaproto.Offset, ext string) string {
	return fmt.Sprintf("%020d%s", end,
		ext)
}

// sidecarEnd reads the log end in a sidecar's name.
func sidecarEnd(name, ext string) (kafkaproto.Offset, bool) {
	digits, ok := strings.CutSuffix(name, ext)
	if !ok || len(digits) != 20 {
		return 0, false
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	return kafkaproto.Offset(n), err == nil && n >= 0
}

// takeSnapshotLocked clones the producer state at the log's end. The caller holds mu and prod.
func (l *Log) takeSnapshotLocked(end kafkaproto.Offset) sidecar {
	allWritten := l.raft.reserved <= end // Kafka's format cannot leave out the other batches
	return sidecar{end: end, state: l.cloneProducersLocked(), forKafka: allWritten && l.prod.state.Len() > 0, cuts: l.raft.cuts}
}

// cloneProducersLocked clones the producer state for a file or a peer, in a form that the feature level permits. The
// caller holds prod.
func (l *Log) cloneProducersLocked() *producer.State {
	state := l.prod.state.Clone()
	if l.store.formatLevel() < feature.Level13 {
		state.MissedBatches()
	}
	return state
}

// writeSidecar writes both files, unsynced: one that is damaged is found out and the one before it,
// and the log behind that, give the same state. Of a compacted log they are synced, as compaction
// may have taken away what stands behind the older one. The caller holds dirMu.
func (l *Log) writeSidecar(sc sidecar) {
	l.reportInDir(jobs.Job{Name: "producer_snapshot"}, l.trySidecar(sc), func() error { return l.trySidecar(l.snapshotNow()) })
}

// trySidecar never replaces a file with an unsynced one. That file may be the synced state of deleted segments, which a
// power loss would then take.
func (l *Log) trySidecar(sc sidecar) error {
	if sc.state == nil || sc.cuts != l.raft.cuts || l.sidecarAt.Load() == int64(sc.end) { // cuts change under dirMu
		return nil
	}
	sc = sc.encoded()
	if l.admit(savesTime, sc.diskBytes()) != nil {
		return nil
	}
	fsys := vfs.FS(unsynced{l.store.fs})
	_, statErr := l.store.fs.Stat(path.Join(l.dir, sidecarName(sc.end, sidecarExt)))
	if l.config.Load().Compact || !errors.Is(statErr, fs.ErrNotExist) {
		fsys = l.store.fs
	}
	err := l.putSidecar(fsys, sc)
	if err != nil {
		l.store.log.Warn("failed to write producer state; recovery will replay more of the log; check the disk",
			"partition", l.tp.String(), "error", err)
	}
	return jobFailure(err)
}

// syncSidecar writes both files durably. errStop: the state is not to be had now.
func (l *Log) syncSidecar(sc sidecar) error {
	if sc.state == nil || sc.cuts != l.raft.cuts {
		return errStop
	}
	return l.putSidecar(l.store.fs, sc)
}

// unlessStopped is nil for errStop: it is tried again.
func unlessStopped(err error) error {
	if errors.Is(err, errStop) {
		return nil
	}
	return err
}

// snapshotNow takes and encodes the snapshot at the log's end. The caller holds dirMu.
func (l *Log) snapshotNow() sidecar {
	l.mu.Lock()
	l.prod.Lock()
	sc := l.takeSnapshotLocked(l.EndOffset())
	l.prod.Unlock()
	l.mu.Unlock()
	return sc.encoded()
}

func (l *Log) putSidecar(fsys vfs.FS, sc sidecar) error {
	// First the lists of aborted transactions that may still grow, those of all segments that are not sealed. Replay
	// from a sidecar does not find again what was committed before it was taken.
	for _, seg := range l.list.Local() {
		if seg.Sealed() {
			continue
		}
		if err := unlessGone(l.flushIndexes(seg)); err != nil {
			return err
		}
	}
	return storeSidecar(l, sc, fsys, fsys)
}

// storeSidecar writes our file through ours and Kafka's through kafkas, and removes older ones.
func storeSidecar(l *Log, sc sidecar, ours, kafkas vfs.FS) error {
	sc = sc.encoded()
	if sc.kafka != nil {
		err := vfs.WriteFileAtomic(kafkas, path.Join(l.dir, sidecarName(sc.end, snapshotExt)),
			sc.kafka)
		if err != nil {
			return err
		}
	}
	if err := vfs.WriteFileAtomic(ours, path.Join(l.dir, sidecarName(sc.end, sidecarExt)),
		sc.ours); err != nil {
		return err
	}
	l.sidecarAt.Store(int64(sc.end))
	l.trimSidecars(sidecarExt)
	l.trimSidecars(snapshotExt)
	return nil
}

// listSidecars gives the log ends of the sidecars in the directory, ascending.
func (l *Log) listSidecars(ext string) ([]kafkaproto.Offset, error) {
	entries, err := l.store.fs.ReadDir(l.dir)
	if err != nil {
		return nil, err
	}
	var ends []kafkaproto.Offset
	for _, e := range entries {
		if end, ok := sidecarEnd(e.Name(), ext); ok {
			ends = append(ends, end)
		}
	}
	return ends, nil
}

// trimSidecars removes all but the newest. One behind the synced offset may lose its log to a power
// cut, and does not count.
func (l *Log) trimSidecars(ext string) {
	ends, err := l.listSidecars(ext)
	if err != nil {
		return
	}
	for n := len(ends); n > 0 && ends[n-1] > l.SyncedOffset(); n-- {
		ends = ends[:n-1]
	}
	for _, end := range ends[:max(len(ends)-keptSidecars, 0)] {
		name := sidecarName(end, ext)
		err := removeIfThere(l.store.fs, path.Join(l.dir, name))
		l.store.jobs.Report(jobs.Job{Name: "producer_snapshot", Partition: l.tp, Item: name}, err)
		if err != nil {
			l.store.log.Warn("failed to remove old producer state; the file stays on disk; check the disk",
				"partition", l.tp.String(), "error", err)
		}
	}
}

// loadProducers finds the newest producer state that is whole and not ahead of the log. It gives
// the offset at which replay goes on. A sidecar ahead of the log knows a tail that is gone: it serves
// when that was not committed, without it, and must be replaced.
func (l *Log) loadProducers(start, end kafkaproto.Offset) (state *producer.State,
	from kafkaproto.Offset, ahead bool, err error) {
	o := l.config.Load().producerOptions()
	ends, err := l.listSidecars(sidecarExt)
	if err != nil {
		return nil, 0, false, err
	}
	for i := len(ends) - 1; i >= 0; i-- {
		name := sidecarName(ends[i], sidecarExt)
		ahead = ahead || ends[i] > end
		b, err := vfs.ReadFile(l.store.fs, path.Join(l.dir, name), maxSidecar)
		var at kafkaproto.Offset
		if err == nil {
			state, at, err = producer.Load(b, o)
		}
		if err != nil && !kafkaproto.IsCorrupt(err) { // a newer format: not ours to replace
			return nil, 0, false, fmt.Errorf("%s: %w", name, err)
		}
		switch {
		case err == nil && at == ends[i] && at <= end:
			if at < start {
				state.MissedBatches()
			}
			return state, max(at, start), ahead, nil
		case err == nil && at == ends[i] && state.Committed() <= end:
			state.Truncate(end)
			return state, end, ahead, nil
		case err == nil && at == ends[i]:
			continue
		}
		l.store.log.Warn("producer state is corrupt; rebuilding it from older state and the log",
			"partition", l.tp.String(), "file", name, "error", err)
	}
	if start == 0 {
		return producer.NewAtOrigin(o), start, ahead, nil
	}
	return producer.New(o), start, ahead, nil
}

// replaceSidecars puts sc, the state at the log's end, in the place of sidecars from behind it,
// durably: the log may grow back to there with other batches. The caller syncs the directory.
func (l *Log) replaceSidecars(end kafkaproto.Offset, sc sidecar) error {
	written := false
	for _, ext := range []string{sidecarExt, snapshotExt} {
		ends, err := l.listSidecars(ext)
		if err != nil {
			return err
		}
		for _, at := range ends {
			if at <= end {
				continue
			}
			if !written && sc.state != nil {
				// A truncation must work on a full disk. Recovery then starts from an earlier sidecar.
				if err := l.putSidecar(l.store.fs, sc); err != nil && !vfs.IsNoSpace(err) {
					return err
				}
				written = true
			}
			name := path.Join(l.dir, sidecarName(at, ext))
			if err := removeIfThere(l.store.fs, name); err != nil {
				return err
			}
		}
	}
	l.sidecarAt.Store(min(l.sidecarAt.Load(), int64(end)))
	return nil
}

// importProducers takes Kafka's newest snapshot where we have no sidecar of our own: a compacted
// log
// does not give its sequences again.
func (l *Log) importProducers(state *producer.State, start,
	end kafkaproto.Offset) (*producer.State, kafkaproto.Offset, error) {
	ends, err := l.listSidecars(snapshotExt)
	if err != nil {
		return nil, 0, err
	}
	for i := len(ends) - 1; i >= 0; i-- {
		if ends[i] > end || ends[i] < start {
			continue
		}
		name := path.Join(l.dir, sidecarName(ends[i], snapshotExt))
		b, err := vfs.ReadFile(l.store.fs, name, maxSidecar)
		if vfs.IsUnreadable(err) {
			continue
		}
		if err != nil {
			return nil, 0, err
		}
		o := l.config.Load().producerOptions()
		if imported, err := producer.ReadKafkaSnapshot(b, ends[i], o); err == nil {
			return imported, ends[i], nil
		}
	}
	return state, start, nil
}

// writeEpochs writes leader-epoch-checkpoint, for Kafka's tools, and the start marker. The caller holds dirMu.
func (l *Log) writeEpochs() {
	l.epochsQueued.Store(false) // a change from here on is written again
	l.markStart(false)
	l.retryInDir(jobs.Job{Name: "epoch_checkpoint"}, l.tryEpochs)
}

func (l *Log) tryEpochs() error {
	_, err := l.store.fs.Stat(path.Join(l.dir, segment.EpochFile))
	if err != nil && l.admit(savesTime, logFilesBytes) != nil { // an existing file is overwritten in place
		return nil
	}
	if err = segment.WriteEpochs(l.store.fs, l.dir, l.keptEpochs()); err != nil {
		l.store.log.Warn("failed to write the leader epoch checkpoint; the file is stale until its next write; check the disk",
			"partition", l.tp.String(), "error", err)
	}
	return jobFailure(err)
}

// windowEpochs is a leader-epoch-checkpoint that is only ever replaced durably, before raft's window moves
// up: below the window the journal does not know the epochs any more. The one with Kafka's name follows
// every change without a sync, and a power cut may leave anything of it.
const windowEpochs = segment.EpochFile + ".window"

// syncEpochs writes it. On a full disk it is better gone, as what it says can be read from the batches, and
// an older one may tell of epochs that were cut off. The caller holds dirMu.
func (l *Log) syncEpochs() error {
	epochs := l.epochs.Load()
	if l.epochsSynced == epochs {
		return nil
	}
	name := path.Join(l.dir, windowEpochs)
	err := vfs.WriteFileAtomic(l.store.fs, name, segment.FormatEpochs(l.keptEpochs()))
	if vfs.IsNoSpace(err) {
		err = errors.Join(removeIfThere(l.store.fs, name), l.store.fs.SyncDir(l.dir))
	}
	if err != nil {
		return fmt.Errorf("leader epochs of %s: %w", l.tp, err)
	}
	l.epochsSynced = epochs
	return nil
}

// writeSidecars writes the indexes of the active segment, the producer state and the epochs, unless they
// are up to date.
func (l *Log) writeSidecars() {
	l.dirMu.Lock()
	defer l.dirMu.Unlock()
	l.mu.Lock()
	active, end := l.mu.active, l.EndOffset()
	if l.mu.shut != nil || active == nil || l.Offline() != nil {
		l.mu.Unlock()
		return
	}
	l.prod.Lock()
	sc := l.takeSnapshotLocked(end)
	l.prod.Unlock()
	l.mu.Unlock()
	if l.admit(savesTime, indexBytes(active)) != nil {
		if l.epochsQueued.Load() {
			l.writeEpochs()
		}
		return
	}
	if err := l.flushIndexes(active); err != nil {
		l.store.log.Warn("failed to write indexes; recovery will rebuild them", "partition", l.tp.String(), "error", err)
		return
	}
	if l.sidecarAt.Load() != int64(end) {
		l.writeSidecar(sc)
		l.writeEpochs()
	} else if l.epochsQueued.Load() {
		l.writeEpochs()
	}
}

// flushIndexes writes a segment's indexes. The list of aborted transactions cannot be made again
// from what lies behind a sidecar, so it is durable before the sidecar is written.
func (l *Log) flushIndexes(seg *segment.Segment) error {
	if err := seg.FlushIndexes(); err != nil {
		return err
	}
	last, err := seg.AbortedList().Last()
	if err != nil || last < 0 {
		return err
	}
	return l.syncWithIndexes(seg)
}
