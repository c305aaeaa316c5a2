package referral

// Hint returns the leader that an error response names (KIP-951), or false. notLeader is true for NOT_LEADER_OR_FOLLOWER,
// and false for FENCED_LEADER_EPOCH.
func Hint(c Client, p Partition, notLeader bool) (Leader, bool) {
	if p.Led {
		handsOver := notLeader && p.Last.Node == p.Self
		return Leader{Node: p.Last.Node, Epoch: p.Last.Term}, !handsOver
	}

	ledHere := p.Last.Term > 0 && p.Last.Node == p.Self
	if !c.Is(revisesHint) || !ledHere || !p.CutOff() {
		return Leader{}, false
	}

	// Any next leader has at least that epoch. A broker that is named wrongly rejects the client, which then asks for metadata.
	nodes := p.successors(func(r Replica) bool { return !r.Heard && !r.Fenced })
	if len(nodes) == 0 {
		return Leader{}, false
	}
	return Leader{Node: nodes[0], Epoch: p.Last.Term + 1}, true
}

// AwaitsStepDown reports whether a rejected write waits until this broker has stepped down, and can name a successor. It
// must not name one earlier: if its peers returned in time, the client would hold an epoch that never comes.
func AwaitsStepDown(c Client, p Partition) bool { return c.Is(revisesHint) && p.CutOff() }
