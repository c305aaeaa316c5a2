package store

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/segment"
)

// What a damaged replica has is kept while another one is made in its place: should the other replicas be lost
// meanwhile, it may be all there is. It goes once the new one has everything, or when the disk has no room for both.

// damagedSuffix takes the place of deleteSuffix. A start leaves these directories alone.
const damagedSuffix = "-damaged"

// aside are the directories of damaged replicas.
type aside struct {
	sync.Mutex
	dirs map[kafkaproto.PartitionID][]string
	// blocked are the partitions whose leader has sent records while the disk was nearly full.
	blocked []kafkaproto.PartitionID
}

func (a *aside) add(id kafkaproto.PartitionID, dir string) {
	a.Lock()
	defer a.Unlock()
	if a.dirs == nil {
		a.dirs = make(map[kafkaproto.PartitionID][]string)
	}
	a.dirs[id] = append(a.dirs[id], dir)
}

// take removes the directories of a partition from the list and returns them.
func (a *aside) take(id kafkaproto.PartitionID) []string {
	a.Lock()
	defer a.Unlock()
	dirs := a.dirs[id]
	delete(a.dirs, id)
	return dirs
}

// asideSuffix names a replaced replica's directory until the journal has dropped its log. A start completes that, as for
// deleteSuffix, but keeps the files.
const asideSuffix = "-aside"

// replacedSuffix ends the first name that a replaced replica's directory gets.
func (s *Store) replacedSuffix(l *Log) string {
	if kafkaproto.IsCorrupt(l.Offline()) || l.EndOffset() > l.StartOffset() {
		return asideSuffix
	}
	return deleteSuffix
}

// setAside gives a directory that ends in asideSuffix its lasting name.
func (s *Store) setAside(id kafkaproto.PartitionID, from string) {
	s.janitor.retries.Run(deletionOf(from), func() error { return s.trySetAside(id, from) })
}

func (s *Store) trySetAside(id kafkaproto.PartitionID, from string) error {
	suffix := damagedSuffix
	if _, err := s.fs.Stat(path.Join(from, divergedFile)); err == nil {
		suffix = lostSuffix
	}
	name, dir := path.Base(from), strings.TrimSuffix(from, asideSuffix)+suffix
	partition := name[:strings.LastIndexByte(name, '.')]
	switch err := s.fs.Rename(from, dir); {
	case errors.Is(err, fs.ErrNotExist): // the operator has removed it
	case err != nil:
		s.log.Warn("failed to rename a replaced replica's directory; retrying", "directory", from, "error", err)
		return err
	case suffix == lostSuffix:
		s.log.Warn("kept a replica that may have committed records that its leader lacks; delete the directory if you do not need it",
			"partition", partition, "directory", dir)
	default:
		s.log.Info("keeping a corrupt replica's data until the replica is rebuilt", "partition", partition, "directory", dir)
		s.aside.add(id, dir)
	}
	return nil
}

// MayHoldRecords reports whether DeleteLogs could remove records: those of the log, or of a replica that it has replaced.
func (l *Log) MayHoldRecords() bool {
	a := &l.store.aside
	a.Lock()
	replaced := len(a.dirs[l.id]) > 0
	a.Unlock()
	return replaced || l.Offline() != nil || l.EndOffset() > l.StartOffset()
}

// ForgetDamaged removes what ReplaceLog has kept of a partition, unless the partition's log is unusable too.
func (s *Store) ForgetDamaged(id kafkaproto.PartitionID) {
	s.mu.Lock()
	l := s.mu.logs[id]
	s.mu.Unlock()
	if l != nil && l.Offline() == nil && !l.forgetful.Load() {
		s.releaseAside(id, gate.Copy("the rebuilt replica", l.Offline()))
	}
}

// releaseAside removes the directories of a partition's earlier replicas. One with records that an unclean recovery has
// given up is renamed instead, because no other replica has them.
func (s *Store) releaseAside(id kafkaproto.PartitionID, why gate.Reason) {
	dirs := s.aside.take(id)
	if len(dirs) == 0 {
		return
	}
	s.mu.Lock()
	l := s.mu.logs[id]
	s.mu.Unlock()
	term := s.RaftTerm(id)
	for _, dir := range dirs {
		if l == nil || term < salvage.TermGap { // no recovery has taken place
			s.janitor.removeSoon(dir, why)
			continue
		}
		s.janitor.post(func() {
			unique, err := l.lacksRecordsOf(dir, term)
			if err == nil && !unique {
				s.janitor.removeSoon(dir, why)
				return
			}
			kept := strings.TrimSuffix(dir, damagedSuffix) + lostSuffix
			if err := s.fs.Rename(dir, kept); err != nil {
				kept = dir // the next start tries again
			}
			s.warnKept(l.tp, kept)
		})
	}
}

func (s *Store) warnKept(tp kafkaproto.TopicPartition, dir string) {
	s.log.Warn("kept a replica that may have the only copy of some records; delete the directory if you do not need it",
		"partition", tp.String(), "directory", dir)
}

// lacksRecordsOf reports whether a directory predates a recovery of the log and has records that the log lacks. Two Raft
// logs that agree on an entry agree on all earlier ones, so it reads only the last segment that has a readable batch.
func (l *Log) lacksRecordsOf(dir string, term uint64) (bool, error) {
	files, err := segment.List(l.store.fs, dir)
	if err != nil {
		return false, err
	}
	for _, base := range slices.Backward(files.Segments) {
		scan := copyScan{must: unjournaled(l.store.fs, dir), bases: []kafkaproto.Offset{base}}
		if err := scan.run(); err != nil {
			return false, err
		}
		if len(scan.terms) == 0 {
			continue
		}
		last := scan.terms[len(scan.terms)-1]
		last.End = scan.batchEnd
		if !salvage.Separates(last.Term, term) {
			return false, nil
		}
		first := max(files.Segments[0], storedStart(l.store.fs, dir, files))
		return first < min(l.StartOffset(), last.End) || last.End > l.EndOffset() ||
			last.End > l.StartOffset() && uint64(max(l.EpochOf(last.End-1), 0)) != last.Term, nil
	}
	return false, nil
}

// needsSpace notes that the disk is too full for a log's records from the leader.
func (a *aside) needsSpace(id kafkaproto.PartitionID) {
	a.Lock()
	defer a.Unlock()
	if len(a.dirs[id]) > 0 && !slices.Contains(a.blocked, id) {
		a.blocked = append(a.blocked, id)
	}
}

// makeRoom removes the directories that keep their own replacement from being copied. Without a leader that sends
// records, such a directory may be the last copy, and stays.
func (j *janitor) makeRoom() {
	s := j.s
	s.aside.Lock()
	blocked := s.aside.blocked
	s.aside.blocked = nil
	s.aside.Unlock()
	for _, id := range blocked {
		s.log.Warn("removing a corrupt replica's data before the replica is rebuilt: the disk is nearly full; free some disk space",
			"id", id.String())
		s.releaseAside(id, gate.Copy("the leader, which is sending its records", nil))
	}
}

// RaftTerm returns the highest term that the journal has recorded for a partition.
func (s *Store) RaftTerm(id kafkaproto.PartitionID) uint64 {
	if g, ok := s.journal.Group(id); ok {
		return max(g.HardState.Term, g.LastTerm())
	}
	return 0
}
