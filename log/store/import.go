package store

import (
	"fmt"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/journal"
)

// Imported is one log of an imported directory.
type Imported struct {
	ID         kafkaproto.PartitionID
	TP         kafkaproto.TopicPartition
	Start, End kafkaproto.Offset
	Bytes      int64
	// Epoch is Kafka's last leader epoch, which can be above that of the last batch.
	Epoch kafkaproto.LeaderEpoch
}

// AdoptImported journals the log start offsets and leader epochs that Kafka keeps outside of its segments. Recovery has
// made each log the snapshot of a new Raft log. The values take effect at the next Open, so no segment is deleted here.
func (s *Store) AdoptImported(logs []Imported) error {
	open := make(map[kafkaproto.PartitionID]*Log)
	for _, l := range s.Logs() {
		open[l.id] = l
	}
	var records []journal.Record
	for _, in := range logs {
		l := open[in.ID]
		if l != nil && l.Offline() != nil {
			return l.Offline()
		}
		g, known := s.journal.Group(in.ID)
		if l == nil || !known || l.EndOffset() != in.End || g.Window.FirstOffset != in.End {
			return fmt.Errorf("%s has changed since Kafka wrote it", in.TP)
		}
		w, hard := g.Window, g.HardState
		hard.Term = max(hard.Term, uint64(max(in.Epoch, 0)))
		snap := journal.Snap{Index: w.FirstIndex - 1, Term: w.Term, NextOffset: in.End, LogStart: max(w.LogStart, in.Start)}
		for _, body := range []journal.Body{snap, hard, g.Synced} {
			records = append(records, journal.Record{Group: in.ID, Body: body})
		}
	}
	return s.journalCommit(records)
}
