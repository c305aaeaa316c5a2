package store

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/segment"
)

// deletionOf names no partition, so that the deletion of a later replica does not clear the job.
func deletionOf(dir string) jobs.Job { return jobs.Job{Name: "replica_deletion", Item: dir} }

// retryDeletion repeats a deletion whose rename has failed with err. The log keeps its id and its name meanwhile, so a
// retry cannot rename the directory, or drop the journal group, of a later replica.
func (s *Store) retryDeletion(d deletion, err error) {
	s.mu.Lock()
	s.mu.leaving = append(s.mu.leaving, d.log)
	s.mu.Unlock()

	s.janitor.retries.Report(deletionOf(d.gone), err, func() error { return s.resumeDeletion(d) })
}

func (s *Store) resumeDeletion(d deletion) error {
	l := d.log
	err := fs.ErrNotExist
	if topic, readErr := segment.ReadMetadata(s.fs, l.dir); readErr != nil || topic == l.id.Topic { // names may differ only in case
		err = d.rename()
	}

	switch {
	case errors.Is(err, fs.ErrNotExist): // the operator has removed it
		d.gone = ""
	case err != nil:
		s.log.Warn("failed to rename the directory of a removed replica; its name and disk space stay in use; retrying",
			"partition", l.tp.String(), "error", err)
		return err
	default:
		s.log.Info("renamed the directory of a removed replica", "partition", l.tp.String(), "directory", d.gone)
	}

	if err := s.dropMoved(d); err != nil { // It has asked for a restart.
		s.log.Error("failed to delete a replica; check the disk and restart the broker", "partition", l.tp.String(), "error", err)
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.leaving = slices.DeleteFunc(s.mu.leaving, func(other *Log) bool { return other == l })
	return nil
}

// checkLeavingLocked rejects a new log while a deletion holds its id or its name.
func (s *Store) checkLeavingLocked(id kafkaproto.PartitionID, tp kafkaproto.TopicPartition) error {
	if slices.ContainsFunc(s.mu.leaving, func(l *Log) bool { return l.id == id || l.tp == tp }) {
		return fmt.Errorf("create log %s: the deletion of its previous replica is not complete", tp)
	}
	return nil
}

// deletionFailed leaves a deletion to the next start, after a step that syncs. A repeated sync would report success
// without writing what the failed one has lost.
func (s *Store) deletionFailed(err error) {
	if err != nil && !errors.Is(err, ErrClosed) {
		s.jobs.GiveUp(deletionOf(""), err)
	}
}
