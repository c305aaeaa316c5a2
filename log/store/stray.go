package store

import (
	"fmt"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/journal"
)

// straySuffix marks, as in Kafka, a directory that belongs to no known topic. Only the operator removes it.
const straySuffix = "-stray"

// SetAsideStray frees the directory name of a partition if the log of another topic id has it. That log must not be in
// use. Its directory is renamed to <topic>-<partition>.<uuid>-stray.
func (s *Store) SetAsideStray(id kafkaproto.PartitionID, tp kafkaproto.TopicPartition) error {
	s.mu.Lock()
	other := s.mu.names[tp]
	s.mu.Unlock()
	if other == nil || other.id == id {
		return nil
	}
	dir, err := s.dropButKeep(other.id, straySuffix)
	if err != nil {
		return fmt.Errorf("set aside %s of topic id %s: %w", tp, other.id.Topic, err)
	}
	s.log.Warn("set aside the log of an earlier topic with the same name; delete the directory if you do not need it",
		"partition", tp.String(), "topic_id", other.id.Topic.String(), "directory", dir)
	return nil
}

// KeepLog removes a log from the store, and leaves its files in <topic>-<partition>.<uuid>-lost for the operator.
func (s *Store) KeepLog(l *Log) error {
	dir, err := s.dropButKeep(l.id, lostSuffix)
	if err != nil {
		return fmt.Errorf("set %s aside: %w", l.tp, err)
	}
	if dir != "" { // the directory was not missing
		s.warnKept(l.tp, dir)
	}
	return nil
}

func (s *Store) dropButKeep(id kafkaproto.PartitionID, suffix string) (dir string, err error) {
	d, err := s.moveAway(id, func(*Log) string { return suffix })
	if err == nil {
		err = s.fs.SyncDir(s.o.Dir) // the rename must be durable before the journal forgets the log
	}
	if err == nil {
		err = s.journalCommit([]journal.Record{{Group: id, Body: journal.Drop{}}})
	}
	return d.gone, err
}
