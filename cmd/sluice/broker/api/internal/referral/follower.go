package referral

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Follows reports whether this broker is in the ISR of a live leader.
func (p Partition) Follows() bool {
	return p.Led && (p.Last.InSync == nil || slices.Contains(p.Last.InSync, p.Self))
}

// Preferred returns the leader as the preferred replica for a consumer that must leave this follower, or false. epoch is
// the one in its request.
func (p Partition) Preferred(epoch kafkaproto.LeaderEpoch) (kafkaproto.NodeID, bool) {
	ledElsewhere := (p.Led || p.CutOff()) && p.Last.Term > 0 && p.Last.Node != p.Self
	knowsLeader := epoch == p.Last.Term || epoch == kafkaproto.NoEpoch
	return p.Last.Node, ledElsewhere && knowsLeader
}
