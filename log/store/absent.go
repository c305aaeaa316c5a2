package store

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/segment"
)

// A group of the journal may have no directory: its deletion was cut short, or the directory, or what its
// partition.metadata says, was lost. Only the first is forgotten. What the journal knows of the others is
// needed once the directory is back, and until then it proves that records are missing (G16).

// noteAbsent gives the records that end the deletions, and notes the groups that stay.
func (s *Store) noteAbsent(state *journal.State, dirs dirList) (recs []journal.Record) {
	deleted := make(map[kafkaproto.PartitionID]bool)
	for _, name := range slices.Concat(dirs.gone, dirs.aside) {
		if id, ok := s.deletedID(name); ok && !s.wasDropped(name) && !s.isEarlierReplica(state, id, name) {
			deleted[id] = true
		}
	}
	for id, g := range state.Groups {
		switch {
		case s.mu.logs[id] != nil, s.mu.absent[id] != nil:
		case deleted[id]:
			recs = append(recs, journal.Record{Group: id, Body: journal.Drop{}})
		default:
			s.mu.absent[id] = lostDirectory(g)
			s.log.Warn("the directory of a log in the journal is missing; the log is offline if it had records; see `sluice docs operate/recover`",
				"id", id.String(), "start", int64(g.LogStart()), "end", int64(max(g.Synced.Offset, g.Window.FirstOffset)))
		}
	}
	return recs
}

// isEarlierReplica reports whether a deleted directory is of another replica than the journal's group, as after a
// partition has moved away and back. It then does not explain why the group has no directory. After a crash it may
// be of the group's own replica, which had already left the configuration.
func (s *Store) isEarlierReplica(state *journal.State, id kafkaproto.PartitionID, name string) bool {
	g := state.Groups[id]
	if g == nil || !state.Clean {
		return false
	}

	members := slices.Concat(g.Conf.State.Voters, g.Conf.State.VotersOutgoing, g.Conf.State.Learners)
	replica, err := readReplica(s.fs, path.Join(s.o.Dir, name), name)
	return err == nil && replica != 0 && len(members) > 0 && !slices.Contains(members, replica)
}

// droppedFile marks a deleted directory whose group the journal has dropped. The directory waits for its removal, and
// the partition may return meanwhile. A group with its id is then of the later replica, also after a crash.
const droppedFile = "dropped"

// markDropped follows the commit of the drop. A failure must not fail a deletion, which may be what frees the disk.
func (s *Store) markDropped(dir string) {
	if s.formatLevel() < feature.Level13 {
		return
	}

	if err := createMarker(s.fs, path.Join(dir, droppedFile)); err != nil {
		s.log.Debug("failed to mark a deleted directory", "directory", dir, "error", err)
	}
}

func (s *Store) wasDropped(name string) bool {
	_, err := s.fs.Stat(path.Join(s.o.Dir, name, droppedFile))
	return err == nil
}

// deletedID is the partition whose deleted directory has this name.
func (s *Store) deletedID(name string) (id kafkaproto.PartitionID, ok bool) {
	tail := name[:strings.LastIndexByte(name, '.')]
	n, err := strconv.ParseInt(tail[strings.LastIndexByte(tail, '-')+1:], 10, 32)
	if err != nil {
		return id, false
	}
	topic, err := segment.ReadMetadata(s.fs, path.Join(s.o.Dir, name))
	return kafkaproto.PartitionID{Topic: topic, Partition: int32(n)}, err == nil
}

// lostDirectory is why a log without directory cannot be used; nil when nothing was ever in it.
func lostDirectory(g *journal.GroupState) error {
	start, end := g.LogStart(), max(g.Synced.Offset, g.Window.FirstOffset)
	if end <= start && g.HardState.Term > 0 && len(g.Conf.State.Voters)+len(g.Conf.State.VotersOutgoing)+len(g.Conf.State.Learners) > 1 {
		return kafkaproto.Corruptf("the replica has taken part in Raft term %d, and its directory is missing", g.HardState.Term)
	}
	if end <= start && start > 0 { // A new log would use its offsets again, and consumers would skip those records.
		return kafkaproto.Corruptf("the log had reached offset %d, and its directory is missing, or its %s names another topic",
			start, segment.MetadataFile)
	}
	if end <= start {
		return nil
	}
	return kafkaproto.Corruptf("offsets %d to %d were synced, and its directory is missing, or its %s names "+
		"another topic", start, end-1, segment.MetadataFile)
}

// NoteUnidentified lets OpenLog return a corrupt log if the partition's directory has no readable topic id and the journal
// does not know the partition either. OpenLog would fail otherwise. The directory stays until ReplaceLog sets it aside.
func (s *Store) NoteUnidentified(id kafkaproto.PartitionID, tp kafkaproto.TopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.logs[id] != nil || s.mu.absent[id] != nil || s.mu.names[tp] != nil {
		return
	}
	dir := path.Join(s.o.Dir, tp.String())
	if st, err := s.fs.Stat(dir); err != nil || !st.IsDir() {
		return
	}
	if _, err := segment.ReadMetadata(s.fs, dir); errors.Is(err, fs.ErrNotExist) || kafkaproto.IsCorrupt(err) {
		s.mu.absent[id] = kafkaproto.Corruptf("%s has no readable %s", dir, segment.MetadataFile)
	}
}

// openAbsentLocked opens a log whose directory is missing: offline when records were in it, which are to be
// missed, and else made anew. The caller holds s.mu.
func (s *Store) openAbsentLocked(id kafkaproto.PartitionID, tp kafkaproto.TopicPartition, c Config) (*Log, error) {
	if why := s.mu.absent[id]; why != nil {
		l := newLog(s, id, tp)
		l.SetConfig(c)
		l.goOffline(fmt.Errorf("open %s: %w", tp, why))
		return l, nil
	}
	if err := s.journalCommit([]journal.Record{{Group: id, Body: journal.Drop{}}}); err != nil {
		return nil, err
	}
	delete(s.mu.absent, id)
	return s.createLog(id, tp, c)
}
