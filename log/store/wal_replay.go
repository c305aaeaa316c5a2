package store

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/internal/wal"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// walReplay is the replay of the write-ahead log at one start.
type walReplay struct {
	s      *Store
	o      *opening
	logs   []logDir
	locate wal.Locator
}

func newWALReplay(s *Store, logs []logDir, o *opening) *walReplay {
	return &walReplay{s: s, o: o, logs: logs, locate: segmentLocator(s.o.Dir, logs)}
}

// run restores the segment bytes that were durable only in the write-ahead log, and removes that log. Entries
// without a segment are kept. If the log is missing, the recovery points reveal which partitions lost records.
func (r *walReplay) run() error {
	s := r.s
	format, err := readFormat(s.fs, s.o.Dir)
	if err != nil {
		return err
	}
	s.format.Store(int32(format))
	if err := s.wal.kept.load(); err != nil {
		return err
	}
	for _, d := range r.logs {
		if err := s.wal.kept.place(d.id, path.Join(s.o.Dir, d.tp.String())); err != nil && !vfs.IsUnreadable(err) {
			return err
		}
	}
	fsys, dir := s.home.source()
	remove := func(why gate.Reason) error {
		if err := s.home.Drained(); err != nil {
			return err
		}
		return s.o.Gate.Pass(dir, why, func() error { return wal.Remove(fsys, dir) })
	}
	if r.o.clean {
		return remove(gate.Recorded("a clean shutdown"))
	}
	if err := r.markGivenUp(); err != nil {
		return fmt.Errorf("mark the partitions that may have lost records: %w", err)
	}
	report, err := r.replayOrKeep(s.fs, dir)
	if vfs.IsNoSpace(err) {
		report, err = r.replayOnFullDisk(dir)
	}
	if err != nil {
		return err
	}
	if report.Entries > 0 {
		if err := s.syncFound(r.logs); err != nil {
			return err
		}
		s.log.Info("replayed the write-ahead log", "entries", report.Entries, "bytes", report.Bytes)
	}
	if len(report.Corrupt)+len(report.Unreadable) == 0 {
		return remove(gate.Copy("the segments and "+keptWALDir, err))
	}
	if err := r.markLosses(report); err != nil {
		return fmt.Errorf("mark the partitions that may have lost records: %w", err)
	}
	if err := s.home.Drained(); err != nil {
		return err
	}
	kept, err := deletedDir(s.o.Random, path.Dir(dir), kafkaproto.TopicPartition{Topic: wal.DirName})
	if err != nil {
		return err
	}
	kept = strings.TrimSuffix(kept, deleteSuffix) + corruptWALSuffix
	if err := fsys.Rename(dir, kept); err != nil {
		return err
	}
	if len(report.Corrupt) == 0 {
		s.log.Error("failed to replay the write-ahead log into unreadable segments; their replicas are offline; see `sluice docs operate/recover`",
			"segments", len(report.Unreadable), "kept", kept)
		return fsys.SyncDir(path.Dir(dir))
	}
	s.log.Error("the write-ahead log is corrupt, so acknowledged records may be missing; "+afterWALLoss,
		"error", report.Corrupt[0], "ranges", len(report.Corrupt), "kept", kept)
	return fsys.SyncDir(path.Dir(dir))
}

const afterWALLoss = "replicated partitions are rebuilt from other brokers, and other partitions go offline if they are known to " +
	"lack records; see `sluice docs operate/recover`"

// replayOnFullDisk repeats a replay with the space that the log does not use, and then with the ballast. A power loss
// frees the space of unsynced appends, and another program may have taken it since.
func (r *walReplay) replayOnFullDisk(dir string) (wal.Report, error) {
	s := r.s
	if _, _, separate := s.home.Source(); !separate {
		if err := wal.Shrink(s.fs, dir, s.o.Gate); err != nil {
			return wal.Report{}, err
		}
	}
	return r.replayOrKeep(ballastFS{FS: s.fs, s: s}, dir)
}

// replayOrKeep writes each entry to its segment, or else keeps it unless its records are proved to be deleted.
func (r *walReplay) replayOrKeep(fsys vfs.FS, dir string) (wal.Report, error) {
	s := r.s
	var missing atomic.Bool
	report, err := wal.Replay(fsys, dir, func(id wal.SegmentID) (string, bool) {
		name, ok := r.locate(id)
		if info, err := s.fs.Stat(name); (!ok || err != nil || info.IsDir()) && !r.wasDeleted(id) {
			missing.Store(true)
		}
		return name, ok
	}, s.inParallel)
	if err != nil || !missing.Load() && len(report.Incomplete) == 0 {
		return report, err
	}
	entries, err := wal.Unplaced(s.fs, dir, r.locate)
	for _, e := range entries {
		if err == nil && !r.wasDeleted(e.Segment) {
			err = s.wal.kept.keep(e)
		}
	}
	return report, err
}

// wasDeleted reports whether the journal has dropped a segment's log, or the log has passed the segment.
func (r *walReplay) wasDeleted(id wal.SegmentID) bool {
	s, o := r.s, r.o
	name, located := r.locate(id)
	if g := o.state.Groups[id.Partition]; g != nil && !o.lost {
		_, err := s.fs.Stat(name)
		return id.Base < g.Window.FirstOffset && (!located || err != nil)
	}
	if !located {
		return !o.lost && !o.state.Fresh
	}
	files, err := segment.List(s.fs, path.Dir(name))
	return err == nil && len(files.Segments) > 0 && id.Base < files.Segments[0] &&
		files.Segments[0] <= storedStart(s.fs, path.Dir(name), files)
}

// removeHalfMade removes the directories without a topic id and without records, unless kept entries may be theirs.
func (s *Store) removeHalfMade(dirs *dirList) error {
	for _, dir := range dirs.half {
		tp, _, _ := partitionDir(path.Base(dir))
		if slices.ContainsFunc(s.wal.kept.partitions(), func(id kafkaproto.PartitionID) bool { return id.Partition == tp.Partition }) {
			dirs.unreadable = true
			s.log.Error("directory has no readable topic id and is ignored; restore its partition.metadata", "dir", dir)
		} else if err := s.removeEmptyDir(dir); err != nil {
			return err
		}
	}
	return nil
}

// corruptWALSuffix ends the name under which a corrupt write-ahead log stays until the operator removes it.
const corruptWALSuffix = "-corrupt"

// markLosses durably records the effect of lost entries. They may have belonged to any log, so no replica may
// vote again, as after a lost journal. A log that lacks bytes before an intact entry is known to be corrupt.
func (r *walReplay) markLosses(report wal.Report) error {
	s := r.s
	if len(report.Corrupt) > 0 { // the metadata of a single node may have lost its end
		if err := s.noteJournalLoss(); err != nil {
			return err
		}
	}
	damaged := make(map[kafkaproto.PartitionID]string)
	for _, id := range report.Incomplete {
		damaged[id.Partition] = "acknowledged records were lost with a corrupt write-ahead log\n"
	}
	for _, id := range report.Unreadable {
		damaged[id.Partition] = "the write-ahead log could not be replayed into " + segmentName(id.Base) + ".log, which is unreadable\n"
	}
	for _, d := range r.logs {
		dir := path.Join(s.o.Dir, d.tp.String())
		name, content := forgetfulFile, ""
		if why := damaged[d.id]; why != "" {
			name, content = damagedFile, why
		} else if _, err := s.fs.Stat(path.Join(dir, replicaFile)); err != nil || len(report.Corrupt) == 0 {
			continue
		}
		if err := vfs.WriteFileAtomic(unsynced{s.fs}, path.Join(dir, name), []byte(content)); err != nil {
			return err
		}
	}
	return s.syncFound(r.logs)
}

func segmentLocator(dataDir string, logs []logDir) wal.Locator {
	names := make(map[kafkaproto.PartitionID]kafkaproto.TopicPartition, len(logs))
	for _, d := range logs {
		names[d.id] = d.tp
	}
	return func(id wal.SegmentID) (string, bool) {
		tp, ok := names[id.Partition]
		return path.Join(dataDir, tp.String(), segmentName(id.Base)+".log"), ok
	}
}
