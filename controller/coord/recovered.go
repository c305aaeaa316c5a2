package coord

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/salvage"
)

// recoverable is a Machine that must know where an unclean recovery may have removed records from its log.
type recoverable interface {
	// Recovered is called during a replay, after the records that precede such a recovery.
	Recovered()
}

// passEpoch advances a replay to a leader epoch.
func (s *shard[In, Out]) passEpoch(epoch kafkaproto.LeaderEpoch) {
	if epoch <= s.load.epoch {
		return
	}
	if m, ok := s.machine.(recoverable); ok && salvage.Separates(uint64(s.load.epoch), uint64(epoch)) {
		m.Recovered()
	}
	s.load.epoch = epoch
}

// currentEpoch returns the leader epoch in which the shard is being loaded, if its log has one.
func (s *shard[In, Out]) currentEpoch() kafkaproto.LeaderEpoch {
	log := s.log
	if wrapped, ok := log.(skippingLog); ok {
		log = wrapped.Log
	}
	if led, ok := log.(interface{ LeaderEpoch() kafkaproto.LeaderEpoch }); ok {
		return led.LeaderEpoch()
	}
	return kafkaproto.NoEpoch
}
