package store

import (
	"errors"
	"fmt"
	"math"
	"path"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/internal/wal"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/segment"
)

var (
	retentionRule      = gate.Rule("retention.ms or retention.bytes")
	renamedForDeletion = gate.Recorded("the name of the directory")
)

// Gate returns Options.Gate.
func (s *Store) Gate() *gate.Gate { return s.o.Gate }

// Gate returns the gate that decides deletions from the log, and from its objects.
func (l *Log) Gate() *gate.Gate { return l.store.o.Gate }

// removeEmptyDir removes the directory of a log whose creation did not complete.
func (s *Store) removeEmptyDir(dir string) error {
	entries, err := s.fs.ReadDir(dir)
	if err != nil {
		return err
	}
	var size int64
	for _, e := range entries {
		if path.Ext(e.Name()) != ".log" {
			continue
		}
		info, err := s.fs.Stat(path.Join(dir, e.Name()))
		if err != nil {
			return err
		}
		size += info.Size()
	}
	return s.o.Gate.Pass(dir, gate.Empty(size), func() error { return s.fs.RemoveAll(dir) })
}

// deletion is a log on its way out.
type deletion struct {
	log   *Log
	gone  string // the name that its directory gets; "": it has none
	bytes int64
}

// DeleteLogs removes logs: their directories are renamed at once and their files go after file.delete.delay.ms. However
// many there are, they share one sync of the directory and one of the journal. Where one fails the others go all the same.
func (s *Store) DeleteLogs(ids ...kafkaproto.PartitionID) error {
	var err error
	why := gate.Recorded("the deletion of the replica")
	for _, id := range ids {
		s.releaseAside(id, why)
		err = errors.Join(err, s.wal.kept.remove(id, why))
	}
	s.deletionFailed(err)
	return errors.Join(err, s.deleteLogs(func(*Log) string { return deleteSuffix }, ids...))
}

// ReplaceLog is DeleteLogs for a log in whose place another replica's comes. Its records are kept until
// ForgetDamaged.
func (s *Store) ReplaceLog(id kafkaproto.PartitionID) error { return s.ReplaceLogs(id) }

func (s *Store) deleteLogs(suffix func(*Log) string, ids ...kafkaproto.PartitionID) error {
	var errs []error
	var moved []deletion
	for _, id := range ids {
		d, err := s.moveAway(id, suffix)
		if err != nil {
			if d.gone == "" { // moveAway retries a rename
				s.deletionFailed(err)
			}
			errs = append(errs, fmt.Errorf("delete log %w", err))
			continue
		}
		moved = append(moved, d)
	}
	if len(moved) == 0 {
		return errors.Join(errs...)
	}
	return errors.Join(append(errs, s.dropMoved(moved...))...)
}

// dropMoved completes the deletion of logs whose directories are renamed.
func (s *Store) dropMoved(moved ...deletion) error {
	var drops []journal.Record
	for _, d := range moved {
		drops = append(drops, journal.Record{Group: d.log.id, Body: journal.Drop{}})
	}

	// A crash before the drops are durable leaves groups, and directories under either name: the next start drops the
	// renamed ones with their groups, and the others are deleted again by who knows that they are to go. A drop must not
	// get ahead of its rename: the log would come back, and the journal know nothing of it.
	err := s.fs.SyncDir(s.o.Dir)
	if err == nil {
		// It is durable before the directories go, or an id is used again: what the journal knows would be missed then.
		err = s.journalCommit(drops)
	}
	if err != nil {
		s.deletionFailed(err)
		return fmt.Errorf("delete %d logs: %w", len(moved), err)
	}
	for _, d := range moved {
		if strings.HasSuffix(d.gone, deleteSuffix) {
			s.markDropped(d.gone)
			s.janitor.removeLater(d.gone, renamedForDeletion, d.log.Config().FileDeleteDelay, d.bytes)
		} else if strings.HasSuffix(d.gone, asideSuffix) {
			s.setAside(d.log.id, d.gone)
		}
	}
	return nil
}

// moveAway ends a log and renames its directory. Nothing of it is synced. If the rename fails, the janitor
// completes the deletion.
func (s *Store) moveAway(id kafkaproto.PartitionID, suffix func(*Log) string) (deletion, error) {
	s.mu.Lock()
	l := s.mu.logs[id]
	if l == nil {
		s.mu.Unlock()
		return deletion{}, fmt.Errorf("%s: %w", id, ErrClosed)
	}
	delete(s.mu.logs, id)
	s.mu.sorted = nil
	delete(s.mu.names, l.tp)
	_, absent := s.mu.absent[id]
	delete(s.mu.absent, id)
	s.mu.Unlock()

	s.cleaner.Forget(l.tp)
	s.jobs.Forget(l.tp)
	var bytes int64
	if !absent && l.Offline() == nil {
		bytes = l.Size()
	}
	l.shut(kafkaproto.Faultf(kerr.UnknownTopicOrPartition, "%s was deleted", l.tp))
	if absent { // what may stand under its name is not known to be this log
		if _, err := segment.ReadMetadata(s.fs, l.dir); err != nil && suffix(l) == asideSuffix {
			return deletion{log: l}, s.setUnknownAside(l) // the next replica needs the name
		}
		return deletion{log: l}, nil
	}
	gone, err := deletedDir(s.o.Random, s.o.Dir, l.tp)
	if gone = strings.TrimSuffix(gone, deleteSuffix) + suffix(l); err == nil && !strings.HasSuffix(gone, deleteSuffix) {
		err = l.releaseWAL(wal.Urgent, math.MaxInt64) // no replay reaches a directory that is set aside
	}
	if err != nil {
		return deletion{}, fmt.Errorf("%s: %w", l.tp, err)
	}

	d := deletion{log: l, gone: gone, bytes: bytes}
	if err := d.rename(); err != nil {
		s.retryDeletion(d, err)
		return d, fmt.Errorf("%s: %w", l.tp, err)
	}
	return d, nil
}

func (d deletion) rename() error {
	l := d.log
	l.dirMu.Lock()
	defer l.dirMu.Unlock()
	return l.store.fs.Rename(l.dir, d.gone)
}
