package engine

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/salvage"
)

// HistoryEnd returns the offset up to which the log has the history of a leader epoch, or -1 if it cannot tell.
func (p *Partition) HistoryEnd(epoch kafkaproto.LeaderEpoch) kafkaproto.Offset {
	found, end := p.EpochEnd(epoch)
	if salvage.Bypassed(found, epoch, p.LeaderEpoch()) {
		return -1
	}
	return end
}

// MayHaveLostSince reports whether the partition may have lost committed records since a leader epoch: it was recovered,
// its epochs have fallen, or it is relaxed and has restarted. Elections alone lose nothing.
func (p *Partition) MayHaveLostSince(epoch kafkaproto.LeaderEpoch) bool {
	now := p.LeaderEpoch()
	return epoch > now || epoch < now && (p.Relaxed() || salvage.Separates(uint64(max(epoch, 0)), uint64(now)))
}
