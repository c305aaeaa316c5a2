package store

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// This file serves unclean recovery. Its functions require a store that no broker is using.

// intactPrefix is a Copy with the position at which its usable records end.
type intactPrefix struct {
	salvage.Copy
	segments []kafkaproto.Offset
	lastSize int64 // of the usable part of the last segment
}

// Partitions lists the partitions that have a log or whose directory is missing, in no particular order.
func (s *Store) Partitions() []kafkaproto.PartitionID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.AppendSeq(slices.Collect(maps.Keys(s.mu.logs)), maps.Keys(s.mu.absent))
}

// Inspect verifies a whole log. It passes each batch before the first corruption to visit, which may be nil.
func (s *Store) Inspect(id kafkaproto.PartitionID, visit func(batch.Batch)) (salvage.Copy, error) {
	p, err := s.inspect(id, visit)
	return p.Copy, err
}

func (s *Store) inspect(id kafkaproto.PartitionID, visit func(batch.Batch)) (intactPrefix, error) {
	s.mu.Lock()
	l, missing := s.mu.logs[id], s.mu.absent[id]
	s.mu.Unlock()
	g, journaled := s.journal.Group(id)
	if !journaled {
		g = &journal.GroupState{}
	}
	p := intactPrefix{Copy: salvage.Copy{
		KnownStart: g.LogStart(), KnownEnd: max(g.Synced.Offset, g.Window.FirstOffset), Term: max(g.HardState.Term, g.LastTerm()),
		Voters: g.Conf.State.Voters, Outgoing: g.Conf.State.VotersOutgoing,
	}}
	if missing != nil {
		p.Problem = missing.Error()
	}
	if l == nil || missing != nil {
		return p, nil
	}
	problem := p.scan(inventory{fs: s.fs, dir: l.dir, g: g, lost: !journaled}, l.Offline() != nil, visit)
	if problem == nil {
		p.Replica, problem = l.Replica()
	}
	if problem == nil {
		problem = l.Offline()
	}
	switch {
	case problem != nil && !kafkaproto.IsCorrupt(problem):
		return p, fmt.Errorf("read %s: %w", l.tp, problem)
	case problem != nil:
		p.Problem = problem.Error()
	case l.forgetful.Load():
		p.Problem = "the journal has lost the Raft state of this replica"
	default:
		p.End, p.LastTerm = l.EndOffset(), max(p.LastTerm, g.LastTerm())
	}
	if p.KnownStart < p.End || p.Problem == "" { // a backup that ends before the log start was restored for its records
		p.Start = min(max(p.Start, p.KnownStart), p.End)
	}
	p.KnownEnd, p.Term = max(p.KnownEnd, p.End), max(p.Term, p.LastTerm)
	return p, nil
}

// scan reads up to the first corruption and returns it. Later records are unusable even if they are readable, because the
// gap may have held transaction markers.
func (p *intactPrefix) scan(must inventory, offline bool, visit func(batch.Batch)) error {
	files, err := segment.List(must.fs, must.dir)
	if err == nil {
		err = must.take(files.Orphans)
	}
	if err != nil {
		return err
	}
	for i, base := range files.Segments {
		if i == 0 {
			p.Start = base
		} else if err := p.checkGap(&must, base, offline); err != nil {
			return err
		}
		p.segments, p.lastSize, p.End = append(p.segments, base), 0, base
		name := path.Join(must.dir, segmentName(base)+".log")
		err := segment.ScanFile(must.fs, name, func(b batch.Batch, pos int64) error {
			term := uint64(max(b.LeaderEpoch(), 0))
			if b.VerifyCRC() != nil || b.BaseOffset() < p.End || term < p.LastTerm {
				return kafkaproto.Corruptf("%s: the batch at position %d is corrupt", name, pos)
			}
			p.End, p.LastTerm, p.lastSize = b.NextOffset(), term, pos+int64(len(b))
			if visit != nil {
				visit(b)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// checkGap checks that the segment at base continues the prefix. Log recovery has done that unless the log is offline.
func (p *intactPrefix) checkGap(must *inventory, base kafkaproto.Offset, offline bool) error {
	if base < p.End {
		return kafkaproto.Corruptf("segment %d overlaps the previous segment, which ends at %d", base, p.End)
	}
	if base == p.End || !offline {
		return nil
	}
	previous := p.segments[len(p.segments)-1]
	sum, err := segment.ReadSummary(must.fs, must.dir, previous)
	if err != nil {
		return err
	}
	compacted := (sum == nil || sum.BaseIndex == 0) && base <= must.g.Window.FirstOffset
	return errors.Join(must.size(previous, p.lastSize, false), must.hole(p.End, base, compacted))
}

// Salvage makes the usable records of a log its committed content. Other records move to a directory whose name ends
// in "-lost". It can be repeated after a crash. The store must be reopened before the log is used.
func (s *Store) Salvage(to salvage.Target) error {
	p, err := s.inspect(to.ID, nil)
	if err != nil {
		return err
	}
	s.mu.Lock()
	l := s.mu.logs[to.ID]
	s.mu.Unlock()
	if l == nil || p.Problem != "" || p.End != to.End {
		if l, err = s.rebuild(to, p); err != nil {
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

// rebuild reduces a log to its intact prefix and recovers it as if the journal had been lost.
func (s *Store) rebuild(to salvage.Target, p intactPrefix) (*Log, error) {
	l := newLog(s, to.ID, to.TP)
	s.mu.Lock()
	old := s.mu.names[to.TP]
	if old != nil {
		delete(s.mu.logs, old.id)
	}
	s.mu.sorted = nil
	s.mu.Unlock()
	if old != nil {
		old.shut(ErrClosed)
	}
	if len(p.segments) == 0 {
		if err := s.ensureDirectory(l); err != nil {
			return nil, err
		}
	}
	if p.End != to.End || len(p.segments) == 0 {
		p = intactPrefix{Copy: salvage.Copy{Start: to.End, End: to.End}}
	}
	if err := s.keepPrefix(l, p); err != nil {
		return nil, err
	}
	r := &logRecovery{l: l, o: &opening{state: &journal.State{}, lost: true},
		g: &journal.GroupState{HardState: journal.HardState{Term: to.Term}, Window: journal.Window{LogStart: p.Start}}}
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

// keepPrefix removes everything after the prefix from a log's directory, and all files that derive from the segments.
// It works backwards, so that a repetition finds the same prefix, and it leaves the log marked as corrupt.
func (s *Store) keepPrefix(l *Log, p intactPrefix) error {
	aside, err := deletedDir(s.o.Random, s.o.Dir, l.tp)
	if err != nil {
		return err
	}
	aside = strings.TrimSuffix(aside, deleteSuffix) + lostSuffix
	if err := vfs.WriteFileAtomic(s.fs, path.Join(l.dir, damagedFile), []byte("sluice recover was interrupted\n")); err != nil {
		return err
	}
	files, err := segment.List(s.fs, l.dir)
	if err != nil {
		return err
	}
	for i, base := range slices.Backward(files.Segments) {
		name := path.Join(l.dir, segmentName(base)+".log")
		switch {
		case i >= len(p.segments):
			err = s.moveTo(aside, name)
		case i == len(p.segments)-1:
			err = s.moveTailTo(aside, name, p.lastSize)
		}
		if err != nil {
			return err
		}
	}
	entries, err := s.fs.ReadDir(l.dir)
	for _, e := range entries {
		if name := e.Name(); name == forgetfulFile || ownFile(name) && !strings.HasSuffix(name, ".log") {
			err = errors.Join(err, s.fs.RemoveAll(path.Join(l.dir, name)))
		}
	}
	if err == nil && len(p.segments) == 0 {
		err = vfs.WriteFileAtomic(s.fs, path.Join(l.dir, segmentName(p.End)+".log"), nil)
	}
	return err
}

// moveTo durably moves a file into a directory of the data directory.
func (s *Store) moveTo(dir, name string) error {
	if err := errors.Join(s.fs.MkdirAll(dir, 0o755), s.fs.SyncDir(s.o.Dir)); err != nil {
		return err
	}
	return errors.Join(s.fs.Rename(name, path.Join(dir, path.Base(name))), s.fs.SyncDir(dir), s.fs.SyncDir(path.Dir(name)))
}

// moveTailTo truncates a file to size, after saving the rest in dir.
func (s *Store) moveTailTo(dir, name string, size int64) (err error) {
	f, err := s.fs.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	end, err := f.Size()
	if err != nil || end == size {
		return err
	}
	saved := fmt.Sprintf("%s.%d.cut", strings.TrimSuffix(name, ".log"), size)
	tail, err := s.fs.OpenFile(saved, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(tail, 0), io.NewSectionReader(f, size, end-size))
	if err := errors.Join(err, tail.Sync(), tail.Close()); err != nil {
		return err
	}
	if err := s.moveTo(dir, saved); err != nil {
		return err
	}
	return errors.Join(f.Truncate(size), f.Sync())
}
