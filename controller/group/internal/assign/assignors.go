package assign

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
)

// Member is the input of an assignor for one member.
type Member struct {
	ID, Instance string
	// Topics is the subscription, without duplicates.
	Topics []string
	// Previous is the last target assignment. It may hold deleted partitions and overlap with that of other members.
	Previous Set
}

// Assignor returns the target assignment of each member. It is deterministic, and returns its previous result if
// neither members nor topics have changed.
type Assignor func(members []Member, topics shard.Topics) []Set

// Uniform assigns each partition to one subscriber, such that no partition could move to a subscriber with at least two
// partitions fewer. If all members have the same subscription, it moves the fewest partitions possible.
func Uniform(members []Member, topics shard.Topics) []Set {
	pools, load := poolsOf(members, topics), make([]int, len(members))
	for _, p := range pools {
		p.countLoad(load)
	}
	for _, p := range pools {
		p.assignFree(load)
	}
	// Every move lowers the sum of the squared loads, so the loop ends.
	for moved := true; moved; {
		moved = false
		for _, p := range pools {
			moved = p.balance(load) || moved
		}
	}
	return collect(len(members), pools)
}

// Range gives each subscriber a contiguous range of each topic. Topics with the same subscribers and partition count
// are co-partitioned. Static members are ordered by instance ID, so they keep their ranges across restarts.
func Range(members []Member, topics shard.Topics) []Set {
	pools := poolsOf(members, topics)
	for _, p := range pools {
		slices.SortStableFunc(p.members, func(a, b int) int { return cmp.Compare(members[a].Instance, members[b].Instance) })
		clear(p.held)
		for _, t := range p.topics {
			quota, extra := len(t)/len(p.members), len(t)%len(p.members)
			for i, member := range p.members[:min(len(t), len(p.members))] {
				p.held[member] = append(p.held[member], t[i*quota+min(i, extra):(i+1)*quota+min(i+1, extra)]...)
			}
		}
	}
	return collect(len(members), pools)
}

// Simple is the assignor of share groups. It is sticky and exclusive while there are enough partitions. Otherwise every
// member covers an equal fraction of the partitions, so that members share partitions and none is idle.
func Simple(members []Member, topics shard.Topics) []Set {
	pools, load := poolsOf(members, topics), make([]int, len(members))
	for _, p := range pools {
		all, n := slices.Concat(p.topics...), len(p.members)
		if n > len(all) {
			for i, member := range p.members {
				p.held[member] = all[i*len(all)/n : ((i+1)*len(all)+n-1)/n]
			}
			continue
		}
		clear(load)
		p.countLoad(load)
		p.assignFree(load)
		p.balance(load)
	}
	return collect(len(members), pools)
}

// All gives every member of a share group all partitions of its topics.
func All(members []Member, topics shard.Topics) []Set {
	pools := poolsOf(members, topics)
	for _, p := range pools {
		all := slices.Concat(p.topics...)
		for _, member := range p.members {
			p.held[member] = all
		}
	}
	return collect(len(members), pools)
}

func collect(members int, pools []*pool) []Set {
	out := make([]Set, members)
	for _, p := range pools {
		for member, held := range p.held {
			out[member] = append(out[member], held...)
		}
	}
	for i := range out {
		out[i] = NewSet(out[i])
	}
	return out
}
