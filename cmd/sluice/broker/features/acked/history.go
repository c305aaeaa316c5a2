package acked

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/history"
	"github.com/sluicelog/sluice/log/salvage"
)

// epochs is the leader epochs of a led partition. *engine.Partition implements it.
type epochs interface {
	ID() kafkaproto.PartitionID
	LeaderEpoch() kafkaproto.LeaderEpoch
	EpochEnd(kafkaproto.LeaderEpoch) (kafkaproto.LeaderEpoch, kafkaproto.Offset)
	HistoryEnd(kafkaproto.LeaderEpoch) kafkaproto.Offset
}

// unproven remembers the committed offsets without a leader epoch in recovered partitions, as this leader first read
// them. Such offsets are from below feature level 7. One that has changed since was committed after the recovery.
type unproven map[unprovenKey]kafkaproto.Offset

type unprovenKey struct {
	partition kafkaproto.PartitionID
	epoch     kafkaproto.LeaderEpoch
	group     string
}

// cut returns the offset below which a group's position describes a log (K5).
func (u unproven) cut(log epochs, group string, p position) kafkaproto.Offset {
	switch now := log.LeaderEpoch(); {
	case p.Epoch == history.Doubted:
		return 0
	case p.share, p.Epoch > 0 && p.Epoch <= now:
	case p.Epoch <= 0 && now < salvage.TermGap/2:
		return p.Offset
	default:
		key := unprovenKey{log.ID(), now, group}
		if _, seen := u[key]; !seen {
			u[key] = p.Offset
		}
		if u[key] != p.Offset {
			u[key] = -1
			return p.Offset
		}
		if p.Epoch <= 0 {
			p.Epoch = now - salvage.TermGap/2 // before the latest recovery
			_, end := log.EpochEnd(p.Epoch)
			return p.Cut(log.ID().Topic, end)
		}
	}
	return p.Cut(log.ID().Topic, log.HistoryEnd(p.Epoch))
}
