package meta

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// replaceReplica puts a new replica in the place of a damaged one. The old one stays a voter in the raft group until
// the leader has the new one in its place, in one change; it answers nobody any more.
func (e *execution) replaceReplica(c ReplaceReplica) (Result, error) {
	t, n := e.image.TopicByID(c.Partition.Topic), c.Partition.Partition
	if t == nil || n < 0 || int(n) >= len(t.Partitions) {
		return nil, kafkaproto.Faultf(kerr.UnknownTopicOrPartition, "Unable to find partition %s.", c.Partition)
	}
	p := t.Partitions[n]
	at := slices.IndexFunc(p.Replicas, func(r Replica) bool { return r.ID == c.Replica })
	if at < 0 {
		return ReassignmentCompleted{Version: p.Version}, nil
	}
	was, next := p.Replicas[at], p
	next.Replicas = slices.Clone(p.Replicas)
	state := ReplicaHealing
	if was.State == ReplicaAdding { // without another one in its place the reassignment would never end
		state = ReplicaAdding
	} else {
		next.Replicas[at].State = ReplicaActive // it may be damaged in its turn
	}
	// A lost or healing replica cannot wait for another change, because that change may be waiting for it to catch up.
	busy := state == ReplicaHealing && !next.Settled() && !was.Lost && was.State != ReplicaHealing
	next.Replicas[at] = Replica{ID: p.NextReplica, Node: was.Node, State: state}
	next.NextReplica, next.Version = p.NextReplica+1, p.Version+1
	if busy || !was.State.Wanted() || next.check() != nil {
		return nil, kafkaproto.Faultf(kerr.ReassignmentInProgress,
			"cannot replace a replica of %s-%d while a reassignment is in progress", t.Name, n)
	}
	changes := e.newChanges()
	changes.add(t, n, next)
	changes.emit()
	return ReassignmentCompleted{Version: next.Version}, nil
}
