package store

import (
	"bytes"
	"path"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/internal/wal"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// This file has what the journal and the write-ahead log still show after the files with the ids were removed.

// HasPeers reports whether the journal in Dir has a Raft configuration of several replicas for a partition. It needs FS.
func (o *Options) HasPeers(id kafkaproto.PartitionID) bool {
	state, _ := journal.Read(o.FS, path.Join(o.Dir, journalDir)) // The state before a corruption counts too.
	if state == nil || state.Groups[id] == nil {
		return false
	}

	c := state.Groups[id].Conf.State
	return len(c.Voters)+len(c.VotersOutgoing)+len(c.Learners) > 1
}

// KeptWithoutLog returns the partitions that have kept entries of the write-ahead log and no log. Each has the topics whose
// directory of that number has no topic id and holds the first of those entries.
func (s *Store) KeptWithoutLog() (map[kafkaproto.PartitionID][]string, error) {
	dirs, err := s.fs.ReadDir(s.o.Dir)
	if err != nil {
		return nil, err
	}

	unidentified := make(map[int32][]kafkaproto.TopicPartition)
	for _, d := range dirs {
		if tp, gone, ok := partitionDir(d.Name()); ok && !gone {
			if _, err := segment.ReadMetadata(s.fs, path.Join(s.o.Dir, d.Name())); err != nil {
				unidentified[tp.Partition] = append(unidentified[tp.Partition], tp)
			}
		}
	}

	topics := make(map[kafkaproto.PartitionID][]string)
	for _, id := range s.wal.kept.partitions() {
		if s.logOf(id) != nil {
			continue
		}
		entries, err := s.wal.kept.read(id)
		if err != nil {
			return nil, err
		}
		if len(entries) == 0 {
			continue
		}

		topics[id] = nil
		for _, tp := range unidentified[id.Partition] {
			if s.holdsEntry(tp, entries[0]) {
				topics[id] = append(topics[id], tp.Topic)
			}
		}
	}
	return topics, nil
}

func (s *Store) holdsEntry(tp kafkaproto.TopicPartition, e wal.Entry) bool {
	f, err := vfs.Open(s.fs, path.Join(s.o.Dir, tp.String(), segmentName(e.Segment.Base)+".log"))
	if err != nil {
		return false
	}
	defer f.Close()

	stored := make([]byte, batch.HeaderSize) // It has the offset, the CRC and the timestamps.
	n, _ := f.ReadAt(stored, e.Position)     // A short read does not match.
	return n == len(stored) && bytes.HasPrefix(e.Data, stored)
}
