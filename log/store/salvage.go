package store

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// This file serves unclean recovery. Its functions require a store that no broker is using.

// interruptedReason is the content of damagedFile while Salvage works on a directory.
const interruptedReason = salvage.InterruptedReason

// keptRun is the part of a directory from which a log continues.
type keptRun struct {
	salvage.Range
	logStart kafkaproto.Offset // below Start if the bucket has the records before the run
	from, to filePosition      // of the bytes to keep; equal if there are none
	findings findings
	epoch    kafkaproto.LeaderEpoch // of the last batch to keep
}

// Salvage makes one run of records the committed content of a log. The other records of its directory move to one whose
// name ends in "-lost". It can be repeated after a crash. The store must be reopened before the log is used.
func (s *Store) Salvage(to salvage.Target) error {
	if err := s.SetAsideStray(to.ID, to.TP); err != nil {
		return err
	}
	if s.RaftTerm(to.ID) == 0 {
		to.Term = max(to.Term, s.termFloor)
	}
	l := s.logOf(to.ID)
	keep, intact, err := s.findRun(l, to)
	if err != nil {
		return err
	}
	if !intact {
		if l, err = s.rebuild(to, keep); err != nil {
			return fmt.Errorf("rebuild %s: %w", to.TP, err)
		}
	}
	if to.Replica == 0 {
		return nil
	}
	if err := errors.Join(s.syncNewDirs([]*Log{l}), l.SetReplica(to.Replica)); err != nil {
		return err
	}
	l.dirMu.Lock()
	defer l.dirMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	g := &journal.GroupState{}
	if stored, ok := s.journal.Group(l.id); ok {
		g = stored.Clone()
	}
	g.HardState.Term = max(g.HardState.Term, to.Term)
	return l.forceQuorumLocked(g, to.Replica)
}

// findRun locates the records that a target keeps. intact means that they are exactly what the open log serves.
func (s *Store) findRun(l *Log, to salvage.Target) (keep keptRun, intact bool, err error) {
	note := func(b batch.Batch, at filePosition) {
		if b.NextOffset() <= to.End {
			keep.to = filePosition{at.segment, at.pos + int64(len(b)), b.NextOffset()}
			keep.epoch = b.Header().LeaderEpoch
		}
	}
	var c inspected
	own := to.Source == "" || l != nil && to.Source == l.tp.String()
	if own {
		c, err = s.inspect(to.ID, 0, note)
	} else {
		c, err = s.inspectDirectory(to.Source, note)
	}
	if err != nil {
		return keep, false, err
	}
	if to.GapsAreLost {
		c.splitAtGaps()
	}
	keep.Start, keep.End = to.Start, to.End
	if to.Source == "" {
		keep.Start = max(keep.Start, c.KnownStart)
	}
	at := slices.IndexFunc(c.Runs, func(r salvage.Range) bool { return r.Start < to.End && to.End <= r.End })
	if at < 0 || keep.Start >= to.End {
		keep = keptRun{Range: salvage.Range{Start: to.End, End: to.End}}
	} else {
		keep.Start, keep.from = max(keep.Start, c.Runs[at].Start), c.runStarts[at]
		if keep.to.offset <= keep.from.offset { // compaction has left no batch in the run
			keep.to = keep.from
		}
	}
	keep.findings = findingsOf(c.Copy)
	if keep.logStart = keep.Start; to.Remote.State == bucket.Tiered {
		if keep.logStart = to.LogStart; keep.Start > to.Remote.End {
			return keep, false, fmt.Errorf("the records of %s begin at %d, and its objects end at %d", to.TP, keep.Start, to.Remote.End)
		}
	}
	intact = own && l != nil && l.tp == to.TP && c.Problem == "" && l.StartOffset() == keep.logStart && c.End == keep.End && len(to.Append) == 0 &&
		l.LocalStart() == keep.Start && c.Remote == to.Remote
	return keep, intact, nil
}

// rebuild reduces the source to one run and recovers it as if the journal had been lost.
func (s *Store) rebuild(to salvage.Target, keep keptRun) (*Log, error) {
	l, old := newLog(s, to.ID, to.TP), s.detach(to.ID)
	s.cleaner.Forget(to.TP)
	var err error
	switch source := path.Join(s.o.Dir, to.Source); {
	case to.Source == "":
		err = s.ensureDirectory(l)
	case old == nil || old.dir != l.dir || source != l.dir:
		err = s.moveIntoPlace(l, source)
	}
	if err == nil {
		err = s.keepRun(l, to, keep)
	}
	if err != nil {
		return nil, err
	}
	r := &logRecovery{l: l, o: &opening{state: &journal.State{}, lost: true},
		g: &journal.GroupState{HardState: journal.HardState{Term: to.Term}, Window: journal.Window{LogStart: keep.logStart}}}
	if err := r.run(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.mu.logs[to.ID], s.mu.names[to.TP], s.mu.sorted = l, l, nil
	delete(s.mu.absent, to.ID)
	s.mu.Unlock()
	if err := s.syncFound([]logDir{{to.ID, to.TP}}); err != nil {
		return nil, err
	}
	if err := s.journalCommit(append([]journal.Record{{Group: to.ID, Body: journal.Drop{}}}, r.recs...)); err != nil {
		return nil, err
	}
	return l, errors.Join(removeIfThere(s.fs, path.Join(l.dir, damagedFile)), s.fs.SyncDir(l.dir))
}

// detach closes a partition's log, if it has one, and leaves its files and its journal state as they are.
func (s *Store) detach(id kafkaproto.PartitionID) *Log {
	s.mu.Lock()
	l := s.mu.logs[id]
	if l != nil {
		delete(s.mu.logs, id)
		delete(s.mu.names, l.tp)
		s.mu.sorted = nil
	}
	s.mu.Unlock()
	if l != nil {
		l.shut(ErrClosed)
	}
	return l
}

// moveIntoPlace makes another directory that of a log. The journal forgets the log first: it describes other files, and
// log recovery would truncate these to match it.
func (s *Store) moveIntoPlace(l *Log, source string) error {
	if err := vfs.WriteFileAtomic(s.fs, path.Join(source, damagedFile), []byte(interruptedReason)); err != nil {
		return err
	}
	if _, err := s.fs.Stat(l.dir); err == nil && source != l.dir {
		name, err := deletedDir(s.o.Random, s.o.Dir, l.tp)
		if err != nil {
			return err
		}
		if err := s.renameDirectory(l.dir, strings.TrimSuffix(name, deleteSuffix)+damagedSuffix); err != nil {
			return err
		}
	}
	if err := s.journalCommit([]journal.Record{{Group: l.id, Body: journal.Drop{}}}); err != nil {
		return err
	}
	if source != l.dir {
		if err := s.renameDirectory(source, l.dir); err != nil {
			return err
		}
	}
	return segment.WriteMetadata(s.fs, l.dir, l.id.Topic)
}

func (s *Store) renameDirectory(from, to string) error {
	if err := s.fs.Rename(from, to); err != nil {
		return err
	}
	return s.fs.SyncDir(s.o.Dir)
}

// KeepCopy durably renames the directory of a copy. If a log used that directory, Withdraw or Salvage must follow.
func (s *Store) KeepCopy(c salvage.Copy, name string) error {
	if l := s.logOf(c.ID); l != nil && l.tp.String() == c.Directory {
		s.detach(c.ID)
	}
	if err := findingsOf(c).write(s.fs, path.Join(s.o.Dir, c.Directory)); err != nil {
		return err
	}
	return s.renameDirectory(path.Join(s.o.Dir, c.Directory), path.Join(s.o.Dir, name))
}

// Withdraw keeps the local replica of a partition offline until the metadata replaces it. It creates the directory if that
// is missing, because an empty log would vote. Unless replica is 0, it becomes the directory's replica id.
func (s *Store) Withdraw(id kafkaproto.PartitionID, tp kafkaproto.TopicPartition, replica uint64, reason string) error {
	if err := s.SetAsideStray(id, tp); err != nil {
		return err
	}
	s.detach(id)
	l := newLog(s, id, tp)
	if err := errors.Join(s.ensureDirectory(l), s.fs.SyncDir(s.o.Dir)); err != nil {
		return err
	}
	mark := path.Join(l.dir, damagedFile)
	if _, err := s.fs.Stat(mark); err != nil {
		if err := vfs.WriteFileAtomic(s.fs, mark, fmt.Appendf(nil, "%.1000s\n", reason)); err != nil {
			return err
		}
	}
	if replica == 0 {
		return nil
	}
	return l.SetReplica(replica)
}

// ensureDirectory creates the directory of a log unless it exists and names the log's topic.
func (s *Store) ensureDirectory(l *Log) error {
	if topic, err := segment.ReadMetadata(s.fs, l.dir); err == nil && topic == l.id.Topic {
		return nil
	}
	if err := s.setUnknownAside(l); err != nil {
		return err
	}
	if err := s.fs.MkdirAll(l.dir, 0o755); err != nil {
		return err
	}
	return segment.WriteMetadata(s.fs, l.dir, l.id.Topic)
}

// keepRun moves all other records out of a log's directory, and removes the files that derive from the segments. The run
// stays whole at every step, so that a repetition finds it again. The log is left marked as corrupt.
func (s *Store) keepRun(l *Log, to salvage.Target, keep keptRun) error {
	drawn, err := deletedDir(s.o.Random, s.o.Dir, l.tp)
	if err != nil {
		return err
	}
	rest := path.Join(s.o.Dir, cmp.Or(to.Rest, strings.TrimSuffix(path.Base(drawn), deleteSuffix)+lostSuffix))
	if err := vfs.WriteFileAtomic(s.fs, path.Join(l.dir, damagedFile), []byte(interruptedReason)); err != nil {
		return err
	}
	if err := l.replaceRemoteMarker(to.Remote); err != nil {
		return err
	}
	if err := keep.findings.write(s.fs, l.dir); err != nil { // for a repetition, which misses the segments that have moved
		return err
	}
	if err := s.moveOutside(l.dir, newRestDir(rest, keep), keep); err != nil {
		return err
	}
	if _, err := s.fs.Stat(rest); err == nil { // a later recovery can weigh the rest only if it names its topic
		if err := segment.WriteMetadata(s.fs, rest, l.id.Topic); err != nil {
			return err
		}
	}
	if g, ok := s.journal.Group(l.id); ok && g.HardState.Term < to.Term { // It confirms the last term once the epoch checkpoint is gone.
		if err := s.journalCommit([]journal.Record{{Group: l.id, Body: journal.HardState{Term: to.Term, Commit: g.HardState.Commit}}}); err != nil {
			return err
		}
	}
	if err := s.removeDerived(l.dir, keep.logStart); err != nil {
		return err
	}
	if to.Epochs != "" {
		if err := vfs.WriteFileAtomic(s.fs, path.Join(l.dir, segment.EpochFile), []byte(to.Epochs)); err != nil {
			return err
		}
	}
	if keep.from != keep.to && keep.to.offset < keep.End { // Compaction has emptied the last offsets (S10).
		filler := batch.Filler(keep.End-1, 0)
		filler.SetLeaderEpoch(max(keep.epoch, to.LastEpoch))
		if err := vfs.WriteFileAtomic(s.fs, path.Join(l.dir, segmentName(keep.End-1)+".log"), filler); err != nil {
			return err
		}
	}
	return vfs.WriteFileAtomic(s.fs, path.Join(l.dir, segmentName(keep.End)+".log"), to.Append)
}

// removeDerived removes the files that describe the segments or the earlier replica, and stores a new log start.
func (s *Store) removeDerived(dir string, start kafkaproto.Offset) error {
	var marker startMarker
	if start > 0 && s.formatLevel() >= feature.Level6 { // the old marker goes afterwards, so that a crash leaves one
		if err := errors.Join(marker.move(s.fs, dir, start), s.fs.SyncDir(dir)); err != nil {
			return err
		}
	}
	entries, err := s.fs.ReadDir(dir)
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		derived := ownFile(e.Name()) && path.Ext(name) != ".log" && path.Ext(name) != ".cut" && name != marker.path(dir) &&
			path.Ext(name) != remoteExt
		if derived || slices.Contains([]string{forgetfulFile, divergedFile, replicaFile, findingsFile}, e.Name()) {
			err = errors.Join(err, s.fs.RemoveAll(name))
		}
	}
	return err
}

// moveOutside moves the bytes before and after a run to the directory rest.
func (s *Store) moveOutside(dir string, rest *restDir, keep keptRun) error {
	files, err := segment.List(s.fs, dir)
	if err != nil {
		return err
	}
	for _, base := range slices.Backward(files.Segments) {
		name := path.Join(dir, segmentName(base)+".log")
		st, err := s.fs.Stat(name)
		if err != nil {
			return err
		}
		inside := keep.from != keep.to && keep.from.segment <= base && base <= keep.to.segment
		end := st.Size()
		if base == keep.to.segment {
			end = keep.to.pos
		}
		switch {
		case base == keep.End && st.Size() == 0: // It stays: after a gap of compaction, a rerun has no other evidence of the end.
		case !inside && st.Size() == 0:
			err = s.o.Gate.Pass(name, gate.Empty(st.Size()), func() error { return s.fs.Remove(name) })
		case !inside:
			err = s.moveTo(rest, name)
		case base == keep.from.segment && keep.from.offset > base: // the run gets a segment of its own
			err = s.copyBytes(name, keep.from.pos, end, path.Join(dir, segmentName(keep.from.offset)+".log"))
			if err == nil {
				err = s.moveTo(rest, name)
			}
		case end < st.Size():
			if err = s.moveTailTo(rest, name, end, keep.to.offset); vfs.IsUnreadable(err) {
				err = s.keepPrefix(rest, name, end)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// moveTo durably moves a file into rest.
func (s *Store) moveTo(rest *restDir, name string) error {
	if err := rest.create(s.fs); err != nil {
		return err
	}
	return errors.Join(s.fs.Rename(name, path.Join(rest.path, path.Base(name))), s.fs.SyncDir(rest.path), s.fs.SyncDir(path.Dir(name)))
}

// moveTailTo truncates a segment to size, after saving its tail in rest as the segment at next.
func (s *Store) moveTailTo(rest *restDir, name string, size int64, next kafkaproto.Offset) error {
	if err := rest.create(s.fs); err != nil {
		return err
	}
	saved := path.Join(rest.path, segmentName(next)+".log")
	if _, err := s.fs.Stat(saved); err == nil {
		saved = path.Join(rest.path, fmt.Sprintf("%s.%d.cut", strings.TrimSuffix(path.Base(name), ".log"), size))
	}
	return s.o.Gate.Pass("the end of "+name, gate.Copy(saved, s.copyBytes(name, size, math.MaxInt64, saved)), func() error {
		f, err := s.fs.OpenFile(name, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		return errors.Join(f.Truncate(size), f.Sync(), f.Close())
	})
}

// copyBytes atomically and durably creates a file from a part of another.
func (s *Store) copyBytes(from string, start, end int64, to string) (err error) {
	in, err := vfs.Open(s.fs, from)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	out, err := vfs.Create(s.fs, to+".tmp")
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(out, 0), io.NewSectionReader(in, start, end-start))
	if err := errors.Join(err, out.Sync(), out.Close()); err != nil {
		return err
	}
	if err := s.fs.Rename(to+".tmp", to); err != nil {
		return err
	}
	return s.fs.SyncDir(path.Dir(to))
}
