package assign

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/kafkaproto"
)

// pool holds the topics that have the same subscribers. Their partitions are interchangeable for balancing.
// Members are identified by their index in the assignor's input.
type pool struct {
	members []int
	topics  [][]Partition
	held    map[int][]Partition
	free    []Partition
}

// poolsOf groups the subscribed topics into pools, those with the fewest subscribers first. A partition starts with its
// previous owner if that member still subscribes to it.
func poolsOf(members []Member, topics shard.Topics) []*pool {
	subscribers, previous := make(map[string][]int), make(map[Partition]int)
	for i := range members {
		for _, name := range members[i].Topics {
			subscribers[name] = append(subscribers[name], i)
		}
		for _, p := range members[i].Previous {
			previous[p] = i
		}
	}
	var pools []*pool
	var key []byte
	byMembers := make(map[string]*pool)
	for _, name := range slices.Sorted(maps.Keys(subscribers)) {
		id, count, ok := topics.Topic(name)
		if !ok {
			continue
		}
		key = key[:0]
		for _, member := range subscribers[name] {
			key = binary.AppendUvarint(key, uint64(member))
		}
		p := byMembers[string(key)]
		if p == nil {
			p = &pool{members: subscribers[name], held: make(map[int][]Partition)}
			byMembers[string(key)], pools = p, append(pools, p)
		}
		p.addTopic(id, count, previous)
	}
	slices.SortStableFunc(pools, func(a, b *pool) int { return len(a.members) - len(b.members) })
	return pools
}

func (p *pool) addTopic(id kafkaproto.TopicID, count int32, previous map[Partition]int) {
	partitions := make([]Partition, count)
	for i := range count {
		partitions[i] = Partition{id, i}
		owner, owned := previous[partitions[i]]
		if _, subscribes := slices.BinarySearch(p.members, owner); owned && subscribes {
			p.held[owner] = append(p.held[owner], partitions[i])
		} else {
			p.free = append(p.free, partitions[i])
		}
	}
	p.topics = append(p.topics, partitions)
}

// countLoad adds the pool's partitions to the load of their owners. It also orders them by index, so that balance takes
// partitions from every topic instead of moving whole topics.
func (p *pool) countLoad(load []int) {
	for member, held := range p.held {
		load[member] += len(held)
		slices.SortStableFunc(held, func(a, b Partition) int { return cmp.Compare(a.Index, b.Index) })
	}
}

// assignFree gives each partition without an owner to the least loaded subscriber.
func (p *pool) assignFree(load []int) {
	receivers := newQueue(p.members, load, 1)
	for _, partition := range p.free {
		p.give(receivers, partition, load)
	}
}

func (p *pool) give(receivers queue, partition Partition, load []int) {
	member := receivers[0].member
	p.held[member] = append(p.held[member], partition)
	load[member]++
	receivers.setFirst(load[member])
}

// balance moves partitions from the most to the least loaded subscribers, and reports whether it moved any. No member
// both gives and receives in one call, so its outdated rank in the other queue is never used for a move.
func (p *pool) balance(load []int) (moved bool) {
	receivers, donors := newQueue(p.members, load, 1), newQueue(slices.Collect(maps.Keys(p.held)), load, -1)
	for len(donors) > 0 && -donors[0].rank >= receivers[0].rank+2 {
		member := donors[0].member
		held := p.held[member]
		if len(held) == 0 {
			donors.setFirst(0)
			continue
		}
		p.give(receivers, held[len(held)-1], load)
		p.held[member], moved = held[:len(held)-1], true
		load[member]--
		donors.setFirst(-load[member])
	}
	return moved
}

// queue is a binary min-heap of members with a fixed size.
type queue []ranked

type ranked struct{ rank, member int }

func (a ranked) compare(b ranked) int { return cmp.Or(a.rank-b.rank, a.member-b.member) }

// newQueue ranks members by their load multiplied by sign.
func newQueue(members, load []int, sign int) queue {
	q := make(queue, len(members))
	for i, member := range members {
		q[i] = ranked{sign * load[member], member}
	}
	slices.SortFunc(q, ranked.compare)
	return q
}

// setFirst raises the rank of the first member.
func (q queue) setFirst(rank int) {
	q[0].rank = rank
	for i, child := 0, 1; child < len(q); i, child = child, 2*child+1 {
		if child+1 < len(q) && q[child+1].compare(q[child]) < 0 {
			child++
		}
		if q[i].compare(q[child]) <= 0 {
			return
		}
		q[i], q[child] = q[child], q[i]
	}
}
