package store

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/vfs"
)

// MarkCorrupt takes the log offline because of evidence from outside the store that it has lost data.
func (l *Log) MarkCorrupt(cause error) { l.goOffline(kafkaproto.MarkCorrupt(cause)) }

// Withhold is MarkCorrupt without an error in the broker's log, for a loss that the caller reports once for many logs.
func (l *Log) Withhold(cause error) { l.goOfflineAt(slog.LevelDebug, kafkaproto.MarkCorrupt(cause)) }

// RecordedLevel returns the feature level that RaiseFormat has recorded.
func (s *Store) RecordedLevel() (feature.Level, error) { return readFormat(s.fs, s.o.Dir) }

// RecordedLevel is Store.RecordedLevel for a directory that is not open.
func RecordedLevel(fsys vfs.FS, dir string) (feature.Level, error) { return readFormat(fsys, dir) }

// ReplaceLogs is ReplaceLog for many logs, which share the syncs.
func (s *Store) ReplaceLogs(ids ...kafkaproto.PartitionID) error {
	return s.deleteLogs(s.replacedSuffix, ids...)
}

// SetAside removes a log from the store, in whatever state it is, and keeps its files until ForgetDamaged.
func (s *Store) SetAside(id kafkaproto.PartitionID, tp kafkaproto.TopicPartition) error {
	s.mu.Lock()
	_, known := s.mu.absent[id]
	known = known || s.mu.logs[id] != nil
	s.mu.Unlock()
	if known {
		l, err := s.OpenLog(id, tp, Config{})
		if err != nil {
			return err
		}
		l.MarkCorrupt(errors.New("the replica belongs to a previous incarnation of this broker"))
		if err := s.ReplaceLog(id); err != nil {
			return err
		}
	}
	return s.setUnknownAside(newLog(s, id, tp))
}

// setUnknownAside renames whatever occupies the name of a log's directory, such as a directory without partition.metadata.
func (s *Store) setUnknownAside(l *Log) error {
	if _, err := s.fs.Stat(l.dir); err == nil {
		if err := s.AttachKeptEntries(l.id, l.tp); err != nil {
			return err
		}
	}
	name, err := deletedDir(s.o.Random, s.o.Dir, l.tp)
	if err != nil {
		return err
	}
	kept := strings.TrimSuffix(name, deleteSuffix) + lostSuffix
	err = s.fs.Rename(l.dir, kept)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("set %s aside: %w", l.tp, err)
	}
	s.warnKept(l.tp, kept)
	return s.fs.SyncDir(s.o.Dir)
}

// lostSuffix takes the place of deleteSuffix in the name of a directory that only the operator removes.
const lostSuffix = "-lost"
