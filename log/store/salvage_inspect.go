package store

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// inspected is a Copy with the positions at which its runs begin.
type inspected struct {
	salvage.Copy
	runStarts []filePosition
}

// splitAtGaps ends a run at each gap. The next one begins with the segment after it.
func (c *inspected) splitAtGaps() {
	for _, gap := range c.Gaps {
		c.runStarts = append(c.runStarts, filePosition{segment: gap.End, offset: gap.End})
	}
	slices.SortStableFunc(c.runStarts, func(a, b filePosition) int { return cmp.Compare(a.offset, b.offset) })
	c.Runs = c.RunsBetweenGaps()
}

// Partitions lists the partitions that have a log or whose directory is missing, in no particular order.
func (s *Store) Partitions() []kafkaproto.PartitionID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.AppendSeq(slices.Collect(maps.Keys(s.mu.logs)), maps.Keys(s.mu.absent))
}

func (s *Store) logOf(id kafkaproto.PartitionID) *Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.logs[id]
}

// Inspect verifies a whole log. Corruption of deleted records is no problem. It passes each batch of the longest run to
// visit, which may be nil.
func (s *Store) Inspect(id kafkaproto.PartitionID, visit func(batch.Batch)) (salvage.Copy, error) {
	c, err := s.inspect(id, 0, nil)
	if err == nil && visit != nil {
		_, err = s.inspect(id, 0, func(b batch.Batch, _ filePosition) {
			if b.NextOffset() > c.Start && b.NextOffset() <= c.End {
				visit(b)
			}
		})
	}
	return c.Copy, err
}

// InspectFrom is Inspect for a log whose records are needed only from an offset on. It passes every readable batch to visit.
func (s *Store) InspectFrom(id kafkaproto.PartitionID, needed kafkaproto.Offset, visit func(batch.Batch)) (salvage.Copy, error) {
	c, err := s.inspect(id, needed, func(b batch.Batch, _ filePosition) { visit(b) })
	return c.Copy, err
}

func (s *Store) inspect(id kafkaproto.PartitionID, needed kafkaproto.Offset, visit func(batch.Batch, filePosition)) (inspected, error) {
	s.mu.Lock()
	l, missing := s.mu.logs[id], s.mu.absent[id]
	s.mu.Unlock()
	g, journaled := s.journal.Group(id)
	if !journaled {
		g = &journal.GroupState{}
	}
	c := inspected{Copy: salvage.Copy{
		ID: id, KnownStart: g.LogStart(), KnownEnd: max(g.Synced.Offset, g.Window.FirstOffset), Term: s.RaftTerm(id),
		Voters: g.Conf.State.Voters, Outgoing: g.Conf.State.VotersOutgoing, JournalTerms: journalTerms(g),
	}}
	if r, _ := g.RemoteAt(math.MaxUint64); r.Pointer.State != bucket.Off {
		c.Remote = r.Pointer
	}
	if missing != nil {
		c.Problem = missing.Error()
	}
	if l == nil || missing != nil {
		return c, nil
	}
	c.Directory, c.Topic = l.tp.String(), l.tp.Topic
	if s.lostJournal || l.forgetful.Load() { // the journal's log start is merely that of the first segment that is left
		c.KnownStart = 0
	}
	scan := &copyScan{must: inventory{fs: s.fs, dir: l.dir, g: g, lost: !journaled}, visit: visit}
	problem := s.scanCopy(&c, scan)
	if s.lostJournal && len(scan.bases) > 0 {
		c.GuessedStart = scan.bases[0]
	}
	if problem == nil {
		c.Replica, problem = l.Replica()
	}
	if problem == nil {
		problem = scan.problemOf(l, max(needed, l.LocalStart()))
	}
	switch {
	case problem != nil && !kafkaproto.IsCorrupt(problem):
		return c, fmt.Errorf("read %s: %w", l.tp, problem)
	case problem != nil:
		c.Problem = problem.Error()
	case l.forgetful.Load():
		c.Problem = "the journal has lost the Raft state of this replica"
	default:
		c.End, c.LastTerm = l.EndOffset(), max(c.LastTerm, g.LastTerm())
		c.Start, c.KnownEnd = min(max(l.LocalStart(), c.KnownStart), c.End), max(c.KnownEnd, c.End)
	}
	return c, nil
}

// problemOf returns what keeps a log from serving its records from an offset on.
func (c *copyScan) problemOf(l *Log, from kafkaproto.Offset) error {
	end := l.EndOffset()
	whole := slices.ContainsFunc(c.runs, func(r salvage.Range) bool { return r.Start <= from && r.End >= end })
	if len(c.problems) > 0 && l.Offline() == nil && from < end && whole {
		// The corrupt bytes are not needed, but a read may have to pass them.
		r, err := l.Read(from, 1, end, true)
		if err != nil {
			return err
		}
		r.Release()
	}
	// Log recovery accepts a gap between segments if it has no journal, and the broker then serves both sides.
	if l.Offline() == nil && (from >= end || whole || c.holes > 0 && c.holes == len(c.problems)) {
		return nil
	}
	for _, p := range c.problems {
		if p.after >= from {
			return p.err
		}
	}
	if err := l.Offline(); err != nil || len(c.problems) == 0 {
		return cmp.Or(err, kafkaproto.Corruptf("%s lacks some of the offsets %d to %d", l.dir, from, end-1))
	}
	return c.problems[len(c.problems)-1].err
}

// scanCopy fills in what the files of a directory show.
func (s *Store) scanCopy(c *inspected, scan *copyScan) error {
	files, err := segment.List(s.fs, scan.must.dir)
	if err == nil {
		err = scan.must.take(files.Orphans)
	}
	if scan.bases = files.Segments; err == nil {
		err = scan.run()
	}
	if err != nil {
		return err
	}
	mark, _ := vfs.ReadFile(s.fs, path.Join(scan.must.dir, damagedFile), 4<<10) // most directories have none
	c.Interrupted = string(mark) == interruptedReason
	c.HasCuts = slices.ContainsFunc(files.Other, func(name string) bool { return path.Ext(name) == ".cut" })
	if marker, _ := findRemoteMarker(files.Other); c.Remote.State == bucket.Off && (scan.must.lost || c.Interrupted) {
		c.Remote = marker.record().Pointer
	}
	c.Runs, c.runStarts, c.Terms, c.Rejected = scan.runs, scan.runStarts, scan.terms, scan.rejected
	c.Gaps, c.Sparse = scan.gaps, scan.wasSparse
	if c.Remote.State == bucket.Tiered {
		c.Samples = slices.DeleteFunc(scan.samples, func(s salvage.Sample) bool { return s.Offset < c.Remote.End })
	}
	if slices.Contains(files.Other, forgetfulFile) && len(files.Segments) > 0 { // also in a log that is offline
		c.GuessedStart = files.Segments[0]
		if c.KnownStart == c.GuessedStart || c.Interrupted && c.KnownStart < c.GuessedStart { // Salvage may have moved that segment.
			c.KnownStart = 0
		}
	}
	c.KnownStart = max(c.KnownStart, storedStart(s.fs, scan.must.dir, files))
	c.KnownEnd, c.Term = max(c.KnownEnd, scan.end), max(c.Term, scan.lastTerm())
	longest := salvage.Range{Start: c.KnownStart, End: c.KnownStart}
	for _, r := range c.Runs {
		if r = r.Within(c.KnownStart, math.MaxInt64); r.Len() > 0 && r.Len() >= longest.Len() {
			longest = r
		}
	}
	c.Start, c.End = longest.Start, longest.End
	for _, t := range c.Terms {
		if t.Start < c.End {
			c.LastTerm = t.Term
		}
	}
	return nil
}

// journalTerms lists the terms of the retained Raft log.
func journalTerms(g *journal.GroupState) []salvage.TermRange {
	var terms []salvage.TermRange
	add := func(term uint64, at kafkaproto.Offset) {
		n := len(terms)
		if term == 0 || n > 0 && term <= terms[n-1].Term {
			return
		}
		if n > 0 {
			terms[n-1].End = max(terms[n-1].End, at)
		}
		terms = append(terms, salvage.TermRange{Range: salvage.Range{Start: at, End: at}, Term: term})
	}
	add(g.Window.Term, g.Window.FirstOffset)
	for _, side := range g.Sides {
		add(side.Term, side.AtOffset)
	}
	return terms
}

// InspectOthers describes the partition directories that no log uses: those that were set aside, and those without a
// readable topic id.
func (s *Store) InspectOthers() ([]salvage.Copy, error) {
	entries, err := s.fs.ReadDir(s.o.Dir)
	if err != nil {
		return nil, err
	}
	var copies []salvage.Copy
	for _, e := range entries {
		tp, ok := copyName(e.Name())
		s.mu.Lock()
		used := s.mu.names[tp] != nil && e.Name() == tp.String()
		s.mu.Unlock()
		if !ok || !e.IsDir() || used {
			continue
		}
		c, err := s.inspectDirectory(e.Name(), nil)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", e.Name(), err)
		}
		copies = append(copies, c.Copy)
	}
	return copies, nil
}

// InspectOther describes one of the directories of InspectOthers, and passes every readable batch to visit.
func (s *Store) InspectOther(name string, visit func(batch.Batch)) (salvage.Copy, error) {
	c, err := s.inspectDirectory(name, func(b batch.Batch, _ filePosition) { visit(b) })
	return c.Copy, err
}

// copyName returns the partition in the name of a directory that is in use or set aside.
func copyName(name string) (kafkaproto.TopicPartition, bool) {
	if isMovedAway(name, damagedSuffix) || isMovedAway(name, lostSuffix) || isMovedAway(name, straySuffix) {
		name = name[:strings.LastIndexByte(name, '.')]
	}
	tp, gone, ok := partitionDir(name)
	return tp, ok && !gone
}

// inspectDirectory describes a directory by its files alone.
func (s *Store) inspectDirectory(name string, visit func(batch.Batch, filePosition)) (inspected, error) {
	tp, _ := copyName(name)
	dir := path.Join(s.o.Dir, name)
	c := inspected{Copy: salvage.Copy{ID: kafkaproto.PartitionID{Partition: tp.Partition}, Directory: name, Topic: tp.Topic}}
	if topic, err := segment.ReadMetadata(s.fs, dir); err == nil {
		c.ID.Topic = topic
	}
	scan := &copyScan{must: unjournaled(s.fs, dir), visit: visit}
	err := s.scanCopy(&c, scan)
	if len(scan.problems) > 0 {
		c.Problem = scan.problems[0].err.Error()
	}
	return c, err
}

// storedStart returns the log start that the files of a directory record, or 0. It may lag.
func storedStart(fsys vfs.FS, dir string, files segment.Files) (start kafkaproto.Offset) {
	if marker := findStartMarker(files.Other); marker > 0 { // there is none below feature level 6
		return kafkaproto.Offset(marker)
	}
	data, _ := vfs.ReadFile(fsys, path.Join(dir, segment.EpochFile), maxEpochFile) // a missing file records nothing
	if epochs, err := segment.ParseEpochs(data); err == nil && len(epochs) > 0 {
		start = epochs[0].Start
	}
	if slices.Contains(files.Other, forgetfulFile) && len(files.Segments) > 0 && start == files.Segments[0] {
		return 0 // a start without a journal takes lost segments for deleted ones
	}
	return start
}
