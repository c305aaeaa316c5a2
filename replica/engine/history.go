package engine

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/salvage"
)

// MayHaveLostSince reports whether the partition may have lost committed records since a leader epoch: it was recovered,
// its epochs have fallen, or it is relaxed and has restarted. Elections alone lose nothing.
func (p *Partition) MayHaveLostSince(epoch kafkaproto.LeaderEpoch) bool {
	now := p.LeaderEpoch()
	return epoch > now || epoch < now && (p.Relaxed() || salvage.Separates(uint64(max(epoch, 0)), uint64(now)))
}
