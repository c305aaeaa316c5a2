package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/liveness"
)

// knownPartition is a partition's assignment and leader, as this broker knows them.
type knownPartition struct {
	id       kafkaproto.PartitionID
	replicas []meta.Replica
	here     condition

	// These are the results of Broker.knownLeader.
	last liveness.Leader
	led  bool
}

// findLeader finds the leader of one partition, and leaves the assignment empty. A leaderList finds those of many.
func (b *Broker) findLeader(id kafkaproto.PartitionID) knownPartition {
	t, err := b.topic("", id.Topic, true) // Read it first, because a replica leaves the queue after it has opened.
	here := new(localReplica)
	here.read(b.Engine.ByID(id))
	here.queued = err == nil && t.queued > 0 && int(id.Partition) >= len(t.Partitions)-t.queued

	p := knownPartition{id: id, here: here.condition}
	if here.Leading || b.Peers == nil {
		p.takeOwnLeadership(b.NodeID, here)
		return p
	}

	p.last, p.led = b.Peers.Leader(id)
	if here.Epoch > p.last.Term {
		p.last, p.led = laterLeader(here, p.last, b.up(here.Leader))
	}
	return p
}

// localReplica is the state of this broker's replica of a partition.
type localReplica struct {
	engine.Leadership
	condition
}

// condition is all false, except for queued, if this broker has no open replica.
type condition struct {
	usable bool // It is not offline.
	alone  bool // It has no Raft group.
	serves bool // It is usable, and leads.
	queued bool // The partition is new, and waits to be opened.
}

// read takes a replica that may be nil.
func (r *localReplica) read(p *engine.Partition) {
	if p == nil {
		*r = localReplica{Leadership: engine.Leadership{Leader: -1}}
		return
	}

	r.usable = p.Offline() == nil
	r.alone = p.Alone()
	r.Leadership = p.Leadership()
	r.serves = r.usable && r.Leading
}

func (p *knownPartition) takeOwnLeadership(self kafkaproto.NodeID, here *localReplica) {
	p.led = here.Leading
	if !p.led {
		p.last = liveness.Leader{}
		return
	}

	p.last.Node = self
	p.last.Term = here.Epoch
	p.last.Live = true
	p.last.InSync = here.InSync
}

// laterLeader returns the leader of a partition whose local replica is in a later epoch than the last announced leader.
func laterLeader(here *localReplica, last liveness.Leader, up bool) (liveness.Leader, bool) {
	if here.Leader < 0 || !up {
		return last, false
	}
	return liveness.Leader{Node: here.Leader, Term: here.Epoch, Live: true}, true
}

// partitionState is what Metadata and DescribeTopicPartitions report of a partition. No list is nil.
type partitionState struct {
	code                   int16
	leader, epoch          int32
	replicas, isr, offline []int32
}

// idLists is one array that holds many lists of broker ids.
type idLists []int32

// next returns an empty list with a capacity of n.
func (l *idLists) next(n int) []int32 {
	used := len(*l)
	if used+n >= cap(*l) { // The earlier lists keep the old array.
		*l = make([]int32, 0, 2*(cap(*l)+n))
		used = 0
	}

	*l = (*l)[:used+n]
	return (*l)[used : used : used+n]
}

func (b *Broker) partitionState(t *meta.Topic, n int32) partitionState {
	return stateOf(t, n, &brokerStates{b: b}, new(idLists))
}

func stateOf(t *meta.Topic, n int32, brokers *brokerStates, ids *idLists) (st partitionState) {
	p := brokers.b.findLeader(kafkaproto.PartitionID{Topic: t.ID, Partition: n})
	p.replicas = t.Partitions[n].Replicas
	p.state(&st, brokers, ids)
	return st
}

// state overwrites st, and takes the memory of its lists from ids.
func (p *knownPartition) state(st *partitionState, brokers *brokerStates, ids *idLists) {
	replicas := ids.next(len(p.replicas))
	offline := []int32{}
	for i := range p.replicas {
		r := &p.replicas[i]
		if !isListed(r) {
			continue
		}

		replicas = append(replicas, int32(r.Node))
		if brokers.offline(r.Node, p.here) {
			if len(offline) == 0 {
				offline = ids.next(len(p.replicas))
			}
			offline = append(offline, int32(r.Node))
		}
	}
	st.replicas = replicas
	st.offline = offline

	if !p.led || slices.Contains(offline, int32(p.last.Node)) {
		st.code = kerr.LeaderNotAvailable.Code
		st.leader, st.epoch = -1, -1
		st.isr = []int32{}
		return
	}

	if noted := &brokers.b.leaderless; noted.used.Load() {
		noted.forget(p.id) // This broker may have missed a leader that kept its epoch.
	}

	st.code = 0
	st.leader, st.epoch = int32(p.last.Node), int32(p.last.Term)

	switch {
	case p.here.alone:
		st.isr = replicas
	case p.last.InSync == nil: // A new leader has not announced its ISR yet, and begins with all replicas.
		st.isr = thoseUp(replicas, brokers, ids)
	default:
		st.isr = thoseUp(p.last.InSync, brokers, ids)
	}
}

func thoseUp[ID ~int32](nodes []ID, brokers *brokerStates, ids *idLists) []int32 {
	up := ids.next(len(nodes))
	for _, node := range nodes {
		if brokers.of(kafkaproto.NodeID(node)).up {
			up = append(up, int32(node))
		}
	}
	return up
}
