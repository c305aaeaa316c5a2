package api

import (
	"slices"
	"sync"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/liveness"
)

// leaderList finds the leaders of many partitions, without a lock or an allocation for each. Add the topics, call read,
// and then findLeader for their partitions. Requests reuse its memory but none of its contents, so it is no cache.
type leaderList struct {
	brokers brokerStates
	topics  []listedTopic
	size    int               // the number of their partitions
	leaders []liveness.Leader // from table, for all those partitions
	local   []localReplica    // likewise
	ids     idLists
}

type listedTopic struct {
	id         kafkaproto.TopicID
	partitions []meta.Partition
	opened     []*engine.Partition // as of the last PublishTopics
	queued     int                 // likewise
	first      int                 // its index in leaderList.leaders
}

var leaderLists = sync.Pool{New: func() any { return new(leaderList) }}

func (b *Broker) newLeaderList() *leaderList {
	l := leaderLists.Get().(*leaderList)
	l.brokers.b = b
	return l
}

// release ends the use of the list, and of all states that it has returned.
func (l *leaderList) release() {
	clear(l.topics)
	clear(l.local)
	*l = leaderList{
		brokers: brokerStates{known: l.brokers.known[:0]},
		topics:  l.topics[:0],
		leaders: l.leaders[:0],
		local:   l.local[:0],
		ids:     l.ids[:0],
	}
	leaderLists.Put(l)
}

// add appends a topic. A nil topic takes an index, and has no partitions.
func (l *leaderList) add(t *meta.Topic) {
	listed := listedTopic{first: l.size}
	if t != nil {
		listed.id = t.ID
		listed.partitions = t.Partitions
		if published, err := l.brokers.b.topic("", t.ID, true); err == nil {
			listed.opened = published.Partitions
			listed.queued = published.queued
		}
	}

	l.topics = append(l.topics, listed)
	l.size += len(listed.partitions)
}

// read takes the current state of the cluster. It may be called again.
func (l *leaderList) read() {
	l.brokers.known = l.brokers.known[:0]

	l.local = slices.Grow(l.local[:0], l.size)[:l.size]
	for i := range l.topics {
		t := &l.topics[i]
		t.readLocal(l.brokers.b, l.local[t.first:][:len(t.partitions)])
	}

	peers := l.brokers.b.Peers
	if peers == nil {
		return
	}

	l.leaders = slices.Grow(l.leaders[:0], l.size)[:l.size]
	peers.Leaders(func(yield func(kafkaproto.TopicID, []liveness.Leader) bool) {
		for i := range l.topics {
			t := &l.topics[i]
			if !yield(t.id, l.leaders[t.first:][:len(t.partitions)]) {
				return
			}
		}
	})
}

// findLeader is Broker.findLeader for partition n of the topic at an index. It overwrites p field by field,
// because copying a struct that was just written stalls the processor.
func (l *leaderList) findLeader(p *knownPartition, topic, n int) {
	b := l.brokers.b
	t := &l.topics[topic]
	p.id.Topic = t.id
	p.id.Partition = int32(n)
	p.replicas = t.partitions[n].Replicas

	here := &l.local[t.first+n]
	p.here = here.condition
	if here.Leading || b.Peers == nil {
		p.takeOwnLeadership(b.NodeID, here)
		return
	}

	p.last = l.leaders[t.first+n]
	leader := l.brokers.of(p.last.Node)
	p.led = p.last.Live && leader.heard && !leader.doubted

	if here.Epoch > p.last.Term {
		p.last, p.led = laterLeader(here, p.last, l.brokers.of(here.Leader).up)
	}
}

// readLocal reads this broker's replicas. Its first loop does nothing else, so that the processor overlaps their cache misses.
// It asks the engine only for a replica that may have been opened, replaced or removed since PublishTopics.
func (t *listedTopic) readLocal(b *Broker, local []localReplica) {
	published := min(len(t.opened), len(local))
	for n, p := range t.opened[:published] {
		local[n].read(p)
	}

	isOwn := func(r meta.Replica) bool { return r.Node == b.NodeID }
	for n := range local {
		if n < published && local[n].usable {
			continue
		}
		if n >= published || t.opened[n] != nil || slices.ContainsFunc(t.partitions[n].Replicas, isOwn) {
			local[n].read(b.Engine.ByID(kafkaproto.PartitionID{Topic: t.id, Partition: int32(n)}))
		}
	}

	for n := len(t.opened) - t.queued; n < published; n++ {
		local[n].queued = true
	}
}

// state overwrites st with that of partition n of the topic at an index.
func (l *leaderList) state(st *partitionState, topic, n int) {
	var p knownPartition
	l.findLeader(&p, topic, n)
	p.state(st, &l.brokers, &l.ids)
}
