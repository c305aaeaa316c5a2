package quorum

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/replica/engine"
)

// ReplicaID is a data directory's replica of the metadata: a wiped disk has another uuid, and is
// another replica. It is above 0 and below 2^63.
func ReplicaID(directory string) uint64 {
	sum := sha256.Sum256([]byte("sluice metadata replica " + directory))
	return binary.BigEndian.Uint64(sum[:])>>1 | 1
}

// voterCount is how many voters a cluster of n brokers has.
func voterCount(n int) int {
	switch {
	case n >= 5:
		return 5
	case n >= 3:
		return 3
	}
	return 1
}

// replicasOf gives the replicas of the metadata on the registered brokers.
func replicasOf(nodes []*meta.Node) []engine.Replica {
	all := make([]engine.Replica, len(nodes))
	for i, n := range nodes {
		all[i] = engine.Replica{ID: ReplicaID(n.Directory), Node: n.ID}
	}
	return all
}

// candidate is a node that could vote.
type candidate struct {
	r    engine.Replica
	rack string
	// well is false for a node that votes only if no other node can.
	well, wanted, dedicated, leaving, leads, votes bool
}

func first(b bool) int {
	if b {
		return 0
	}
	return 1
}

// rank orders the nodes by their claim to a vote. Among equal nodes, each pick goes to the rack with the fewest picks
// so far, and then to a current voter.
//
// Release 0.3 ranks in the same way, but without racks and shutdowns. It therefore keeps the voters that this ranking
// has chosen. What it would undo waits for feature level 7.
func rank(nodes []*meta.Node, members engine.Members, self kafkaproto.NodeID, level feature.Level) []candidate {
	var all []candidate
	for i, r := range replicasOf(nodes) {
		n, votes := nodes[i], slices.Contains(members.Voters, r.ID)
		leaving := n.Stopping && !n.IsBroker() && voterCount(len(nodes)) == 1 // The only vote would leave with it.
		all = append(all, candidate{
			r: r, rack: n.Rack, well: !n.Fenced && !n.Draining && n.Vote != meta.VoteUnwanted && !(leaving && level >= feature.Level7),
			wanted: n.Vote == meta.VoteWanted, dedicated: !n.IsBroker(), leaving: leaving, leads: votes && n.ID == self, votes: votes,
		})
	}
	picks := make(map[string]int)
	for i := range min(voterCount(len(all)), len(all)) {
		slices.SortFunc(all[i:], func(a, b candidate) int {
			return cmp.Or(
				cmp.Compare(first(a.well), first(b.well)),
				cmp.Compare(first(a.well || a.votes), first(b.well || b.votes)),
				cmp.Compare(first(a.wanted), first(b.wanted)),
				cmp.Compare(first(a.dedicated), first(b.dedicated)),
				cmp.Compare(first(!a.leaving), first(!b.leaving)),
				cmp.Compare(picks[a.rack], picks[b.rack]),
				cmp.Compare(first(a.leads), first(b.leads)),
				cmp.Compare(first(a.votes), first(b.votes)),
				cmp.Compare(a.r.Node, b.r.Node),
			)
		})
		picks[all[i].rack]++
	}
	return all
}

// decisiveRack returns a rack without which the voters have no majority, or "".
func decisiveRack(racks []string) string {
	votes := make(map[string]int)
	for _, rack := range racks {
		if votes[rack]++; rack != "" && 2*votes[rack] >= len(racks) {
			return rack
		}
	}
	return ""
}

// threeAreSafer reports whether the first three of five voters survive the loss of any rack, and all five do not.
func threeAreSafer(five []candidate) bool {
	var racks []string
	for _, c := range five {
		racks = append(racks, c.rack)
	}
	return five[2].well && !five[3].wanted && decisiveRack(racks) != "" && decisiveRack(racks[:3]) == ""
}

// placeAmong chooses the voters and the learners: as many voters as voterCount says, in the order of rank. A node that
// is fenced or draining, or is not to vote, stays a voter only if no other node can take its place; it never becomes one.
// It returns nil if no node can vote.
func placeAmong(nodes []*meta.Node, members engine.Members, self kafkaproto.NodeID, level feature.Level) []engine.Replica {
	all := rank(nodes, members, self, level)
	count := 0
	for _, c := range all[:min(voterCount(len(all)), len(all))] {
		if c.well || c.votes {
			count++
		}
	}
	// The successor of a replaced voter may be down. Waiting for it is safer than leaving the log on fewer voters.
	replaced := slices.ContainsFunc(members.Voters, func(id uint64) bool {
		return !slices.ContainsFunc(all, func(c candidate) bool { return c.r.ID == id })
	})
	if full := voterCount(len(all)); replaced && count > 0 && len(members.Voters) == full {
		count = full
	}
	if count == 0 {
		return nil
	}
	if count%2 == 0 {
		count-- // two of four are no majority
	}
	if count == 5 && level >= feature.Level7 && threeAreSafer(all[:count]) {
		count = 3
	}
	target := make([]engine.Replica, len(all))
	for i, c := range all {
		target[i] = c.r
		target[i].Learner = i >= count
	}
	slices.SortStableFunc(target, func(a, b engine.Replica) int {
		return cmp.Or(cmp.Compare(first(!a.Learner), first(!b.Learner)), cmp.Compare(a.Node, b.Node))
	})
	return target
}
