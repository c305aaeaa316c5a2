package store

import (
	"fmt"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/journal"
)

// straySuffix marks, as in Kafka, a directory that belongs to no known topic. The store never reads or removes it.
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
	d, err := s.moveAway(other.id, straySuffix)
	if err == nil {
		err = s.fs.SyncDir(s.o.Dir) // the rename must be durable before the journal forgets the log
	}
	if err == nil {
		err = s.journalCommit([]journal.Record{{Group: other.id, Body: journal.Drop{}}})
	}
	if err != nil {
		return fmt.Errorf("set aside %s of topic id %s: %w", tp, other.id.Topic, err)
	}
	s.log.Warn("set aside the log of an earlier topic with the same name; delete the directory if you do not need it",
		"partition", tp.String(), "topic_id", other.id.Topic.String(), "directory", d.gone)
	return nil
}
