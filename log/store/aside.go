package store

import (
	"path"
	"strings"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
)

// What a damaged replica has is kept while another one is made in its place: should the other replicas be lost
// meanwhile, it may be all there is. It goes once the new one has everything, or when the disk has no room for both.

// damagedSuffix takes the place of deleteSuffix. A start leaves these directories alone.
const damagedSuffix = "-damaged"

// aside are the directories of damaged replicas.
type aside struct {
	sync.Mutex
	dirs map[kafkaproto.PartitionID][]string
}

func (a *aside) add(id kafkaproto.PartitionID, dir string) {
	a.Lock()
	defer a.Unlock()
	if a.dirs == nil {
		a.dirs = make(map[kafkaproto.PartitionID][]string)
	}
	a.dirs[id] = append(a.dirs[id], dir)
}

// take gives those of a partition, or of all, which are none any more.
func (a *aside) take(id kafkaproto.PartitionID, all bool) []string {
	a.Lock()
	defer a.Unlock()
	var dirs []string
	if all {
		for _, some := range a.dirs {
			dirs = append(dirs, some...)
		}
		a.dirs = nil
		return dirs
	}
	dirs = a.dirs[id]
	delete(a.dirs, id)
	return dirs
}

// setAside keeps the directory of a log that was deleted; false when that fails.
func (s *Store) setAside(d deletion) bool {
	suffix := damagedSuffix
	if s.hasDiverged(d.gone) {
		suffix = lostSuffix
	}
	dir := strings.TrimSuffix(d.gone, deleteSuffix) + suffix
	if err := s.fs.Rename(d.gone, dir); err != nil {
		s.log.Warn("failed to set a corrupt replica's data aside; deleting it instead", "partition", d.log.tp.String(), "error", err)
		return false
	}
	if suffix == lostSuffix {
		s.log.Warn("kept a replica with committed records that its leader lacks; delete the directory if you do not need it",
			"partition", d.log.tp.String(), "directory", dir)
		return true
	}
	s.log.Info("keeping a corrupt replica's data until the replica is rebuilt", "partition", d.log.tp.String(), "directory", dir)
	s.aside.add(d.log.id, dir)
	return true
}

// ForgetDamaged removes what ReplaceLog has kept of a partition.
func (s *Store) ForgetDamaged(id kafkaproto.PartitionID) {
	for _, dir := range s.aside.take(id, false) {
		s.janitor.removeDirLater(dir, 0)
	}
}

// makeRoom removes all that was kept, when only the reserve is left on the disk.
func (s *Store) makeRoom() {
	if !s.space.low.Load() {
		return
	}
	for _, dir := range s.aside.take(kafkaproto.PartitionID{}, true) {
		s.log.Warn("removing a corrupt replica's data before the replica is rebuilt: the disk is nearly full; free some disk space",
			"directory", dir)
		s.janitor.removeDirLater(dir, 0)
	}
}

// findAside takes note of what an earlier run has kept.
func (s *Store) findAside(names []string) {
	for _, name := range names {
		if id, ok := s.deletedID(name); ok {
			s.aside.add(id, path.Join(s.o.Dir, name))
		}
	}
}
