package store

import (
	"errors"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/vfs"
)

// startExt ends the name of an empty file that repeats the log start offset, so that deleted records do not return if
// the journal is lost. The offset is in the name because a rename is atomic and needs no free space.
const startExt = ".start"

// startMarker is the offset in the name of a log's marker, or 0 if there is none. The log's dirMu guards it.
type startMarker kafkaproto.Offset

// findStartMarker returns the highest marker among the names of a directory's files.
func findStartMarker(names []string) (m startMarker) {
	for _, name := range names {
		digits, ok := strings.CutSuffix(name, startExt)
		if n, err := strconv.ParseInt(digits, 10, 64); ok && err == nil && digits == segmentName(kafkaproto.Offset(n)) {
			m = max(m, startMarker(n))
		}
	}
	return m
}

func (m startMarker) path(dir string) string {
	return path.Join(dir, segmentName(kafkaproto.Offset(m))+startExt)
}

// move renames or creates the marker. It does not sync the directory.
func (m *startMarker) move(fsys vfs.FS, dir string, start kafkaproto.Offset) error {
	to := startMarker(start)
	err := moveMarker(fsys, m.path(dir), to.path(dir))
	if err == nil {
		*m = to
	}
	return err
}

// moveMarker renames an empty file, or creates it. It does not sync the directory.
func moveMarker(fsys vfs.FS, from, to string) error {
	err := fsys.Rename(from, to)
	if errors.Is(err, fs.ErrNotExist) {
		return createMarker(fsys, to)
	}
	return err
}

func createMarker(fsys vfs.FS, name string) error {
	f, err := vfs.Create(fsys, name)
	if err != nil {
		return err
	}
	return f.Close()
}

// markStart raises the marker to the log start. A failure must not fail a deletion, which may be what frees the disk.
// The log start of a forgetful replica is no proof of a deletion: its first segments may be lost. The caller holds dirMu.
func (l *Log) markStart(sync bool) {
	l.startSyncDue = l.startSyncDue || sync
	l.retryInDir(jobs.Job{Name: "log_start_checkpoint"}, l.tryMarkStart)
}

func (l *Log) tryMarkStart() error {
	s, start := l.store, l.StartOffset()
	marked := kafkaproto.Offset(l.startMarker)
	current := start <= marked && (!l.startSyncDue || marked == 0)
	if s.formatLevel() < feature.Level6 || current || l.Offline() != nil || l.forgetful.Load() {
		return nil
	}

	// A sync that follows a failed one covers only what has changed since, so the marker must change first.
	var err error
	if start <= marked {
		err = l.startMarker.move(s.fs, l.dir, marked-1)
	}
	if err == nil {
		err = l.startMarker.move(s.fs, l.dir, max(start, marked))
	}
	if err == nil && l.startSyncDue {
		err = s.fs.SyncDir(l.dir)
		l.startSyncDue = err != nil
	}
	if err != nil {
		s.log.Warn("failed to store the second copy of the log start offset; deleted records would return if the journal were lost; check the disk",
			"partition", l.tp.String(), "error", err)
	}
	return jobFailure(err)
}

// markedStart returns the log start, given the one that the journal and the segments show. The marker of a replica with
// an intact journal can be ahead of the recovered commit index, and Raft then repeats the deletion.
func (r *logRecovery) markedStart(start kafkaproto.Offset, inGroup bool) (kafkaproto.Offset, error) {
	l := r.l
	l.startMarker = findStartMarker(r.others)
	if kafkaproto.Offset(l.startMarker) > r.end { // new records will reuse these offsets
		r.changed = true
		if err := l.startMarker.move(l.store.fs, l.dir, r.end); err != nil {
			return 0, err
		}
	}
	switch marked := kafkaproto.Offset(l.startMarker); {
	case marked < start:
		l.store.janitor.epochs(l)
	case r.o.lost || !inGroup:
		start = marked
	}
	return start, nil
}
