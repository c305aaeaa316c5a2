package store

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/internal/wal"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// keptWALDir has one directory for each partition whose entries a replay could not write (FORMAT.md).
const keptWALDir = "wal-kept"

// keptEntries are the entries of the write-ahead log that wait for their partition. The partition is offline meanwhile, so
// they do not grow. They end in one of three ways: place writes them to their segments, the partition is deleted, or
// setAside turns them into a copy of their own, before the partition takes other records at their positions.
type keptEntries struct {
	s *Store

	mu   sync.Mutex                        // last in the lock order
	dirs map[kafkaproto.PartitionID]string // by name
}

func (k *keptEntries) root() string { return path.Join(k.s.o.Dir, keptWALDir) }

// nameFor includes the partition's state in the journal. If that changes, a release that ignores these entries has
// continued the log, and they no longer match its segments.
func (k *keptEntries) nameFor(id kafkaproto.PartitionID) (name string, journaled bool) {
	var synced kafkaproto.Offset
	g, journaled := k.s.journal.Group(id)
	if journaled {
		synced = g.Synced.Offset
	}
	return fmt.Sprintf("%s.%d.%d.%d", id.Topic, id.Partition, k.s.RaftTerm(id), synced), journaled
}

// load finds the entries that earlier starts have kept.
func (k *keptEntries) load() error {
	k.dirs = make(map[kafkaproto.PartitionID]string)
	entries, err := k.s.fs.ReadDir(k.root())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		text, rest, _ := strings.Cut(e.Name(), ".")
		topic, bad := kafkaproto.ParseTopicID(text)
		id := kafkaproto.PartitionID{Topic: topic}
		if _, err := fmt.Sscanf(rest, "%d.", &id.Partition); bad == nil && err == nil {
			k.dirs[id] = e.Name()
		}
	}
	return err
}

// partitions lists the partitions that have entries.
func (k *keptEntries) partitions() []kafkaproto.PartitionID {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.SortedFunc(maps.Keys(k.dirs), func(a, b kafkaproto.PartitionID) int { return strings.Compare(k.dirs[a], k.dirs[b]) })
}

func (k *keptEntries) nameOf(id kafkaproto.PartitionID) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.dirs[id]
}

// keep durably stores an entry. Only Open calls it.
func (k *keptEntries) keep(e wal.Entry) error {
	id, fsys := e.Segment.Partition, k.s.fs
	if k.dirs[id] == "" {
		k.dirs[id], _ = k.nameFor(id)
	}
	dir := path.Join(k.root(), k.dirs[id])
	if err := errors.Join(fsys.MkdirAll(dir, 0o755), fsys.SyncDir(k.root()), fsys.SyncDir(k.s.o.Dir)); err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fsys, path.Join(dir, fmt.Sprintf("%s.%010d", segmentName(e.Segment.Base), e.Position)), e.Data)
}

// read returns a partition's entries in the order of their segments and positions.
func (k *keptEntries) read(id kafkaproto.PartitionID) (entries []wal.Entry, err error) {
	dir := path.Join(k.root(), k.nameOf(id))
	files, err := k.s.fs.ReadDir(dir)
	for _, f := range files {
		e := wal.Entry{Segment: wal.SegmentID{Partition: id}}
		if _, err := fmt.Sscanf(f.Name(), "%d.%d\n", &e.Segment.Base, &e.Position); err != nil {
			continue // a temporary file
		}
		if e.Data, err = vfs.ReadFile(k.s.fs, path.Join(dir, f.Name()), math.MaxInt32); err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, err
}

// place writes a partition's entries to its directory, and removes them if all of them fit.
func (k *keptEntries) place(id kafkaproto.PartitionID, dir string) error {
	kept := k.nameOf(id)
	if now, journaled := k.nameFor(id); kept == "" || journaled && now != kept {
		return nil
	}
	entries, err := k.read(id)
	complete := err == nil
	for _, e := range entries {
		name := path.Join(dir, segmentName(e.Segment.Base)+".log")
		placed, failed := e.Place(k.s.fs, name)
		if placed {
			failed = syncFile(k.s.fs, name)
		}
		complete, err = complete && placed, errors.Join(err, failed)
	}
	if !complete {
		return err
	}
	k.s.log.Info("replayed the entries that were kept of the write-ahead log", "directory", dir)
	return k.remove(id, gate.Copy(dir, err))
}

// setAside turns a partition's entries into a directory of segments with the given suffix, and returns its path or "".
// The name is the same in a repetition.
func (k *keptEntries) setAside(id kafkaproto.PartitionID, tp kafkaproto.TopicPartition, suffix string) (string, error) {
	kept, fsys := k.nameOf(id), k.s.fs
	if kept == "" {
		return "", nil
	}
	entries, err := k.read(id)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256([]byte(kept))
	dir, err := deletedDir(strings.NewReader(string(sum[:])), k.s.o.Dir, tp)
	if err != nil {
		return "", err
	}
	dir = strings.TrimSuffix(dir, deleteSuffix) + suffix
	err = errors.Join(fsys.MkdirAll(dir, 0o755), fsys.SyncDir(k.s.o.Dir), segment.WriteMetadata(fsys, dir, id.Topic))
	for _, e := range entries {
		base := e.Segment.Base
		if h, bad := batch.PeekHeader(e.Data); bad == nil { // an entry holds whole batches
			base = h.BaseOffset
		}
		err = errors.Join(err, vfs.WriteFileAtomic(fsys, path.Join(dir, segmentName(base)+".log"), e.Data))
	}
	return dir, k.remove(id, gate.Copy(dir, err))
}

// remove durably deletes a partition's entries, if it has any.
func (k *keptEntries) remove(id kafkaproto.PartitionID, why gate.Reason) error {
	kept := k.nameOf(id)
	if kept == "" {
		return nil
	}
	dir := path.Join(k.root(), kept)
	return k.s.o.Gate.Pass(dir, why, func() error {
		if err := errors.Join(k.s.fs.RemoveAll(dir), k.s.fs.SyncDir(k.root())); err != nil {
			return err
		}
		k.mu.Lock()
		defer k.mu.Unlock()
		delete(k.dirs, id)
		return nil
	})
}

// settle follows the recovery of the logs. It keeps a partition without a directory offline, and sets aside the
// entries of a log that continues without them.
func (k *keptEntries) settle(dirs dirList) error {
	s := k.s
	for _, id := range k.partitions() {
		l, dir := s.logOf(id), path.Join(k.root(), k.nameOf(id))
		_, inJournal := s.journal.Group(id)
		deleted := slices.ContainsFunc(dirs.gone, func(name string) bool {
			of, ok := s.deletedID(name)
			returned := inJournal && s.wasDropped(name)
			return ok && of == id && !returned
		})
		switch {
		case l == nil && deleted && !dirs.unreadable:
			if err := k.remove(id, renamedForDeletion); err != nil {
				return err
			}
		case l != nil && l.Offline() == nil:
			if dir, err := k.setAside(id, l.tp, lostSuffix); err == nil {
				s.warnKept(l.tp, dir)
			} else { // a write could take the positions of the entries
				l.goOffline(fmt.Errorf("set aside the kept entries of the write-ahead log: %w", err))
			}
		default:
			s.log.Warn("keeping entries of the write-ahead log until the files of their partition are back; see `sluice docs reference/recovery`",
				"id", id.String(), "directory", dir)
			if l == nil {
				s.mu.absent[id] = kafkaproto.Corruptf("its directory is missing or has no readable %s, and %s has its newest records",
					segment.MetadataFile, dir)
			}
		}
	}
	return nil
}

// makeWayForNewLog sets aside the entries of an earlier replica, until the new one is rebuilt.
func (k *keptEntries) makeWayForNewLog(l *Log) error {
	dir, err := k.setAside(l.id, l.tp, damagedSuffix)
	if err == nil && dir != "" {
		k.s.aside.add(l.id, dir)
	}
	return err
}

// AttachKeptEntries makes the entries that wait in the write-ahead log part of a partition's copies, for unclean recovery.
// They complete its directory even if that has no readable topic id, and otherwise become a "-lost" directory.
func (s *Store) AttachKeptEntries(id kafkaproto.PartitionID, tp kafkaproto.TopicPartition) error {
	k, dir := &s.wal.kept, path.Join(s.o.Dir, tp.String())
	if k.nameOf(id) == "" {
		return nil
	}
	if _, err := segment.ReadMetadata(s.fs, dir); err != nil {
		if err := k.place(id, dir); err != nil && !vfs.IsUnreadable(err) {
			return err
		}
	}
	_, err := k.setAside(id, tp, lostSuffix)
	return err
}
