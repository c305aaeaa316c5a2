package meta

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// ReplaceBroker registers a new data directory under the id of a fenced or unregistered broker, and marks that broker's
// replicas as lost. The result is BrokerRegistered. STALE_BROKER_EPOCH means that the broker may still be running.
type ReplaceBroker struct {
	Broker RegisterBroker
	// Epoch is the broker epoch of the registration to replace.
	Epoch int64
	// KeepReplicas means that the broker has lost only its metadata log.
	KeepReplicas bool
}

// CompleteRecovery records an unclean recovery that an operator ran on the data directory of Broker. It may be repeated
// until that broker opens its partitions. The result is BrokerChanged.
type CompleteRecovery struct {
	Broker kafkaproto.NodeID `json:"broker"`
	// Survivors are the replicas that became the only voters of their partitions. All other replicas are replaced.
	Survivors []Survivor `json:"survivors,omitempty"`
	// Restored marks the broker's remaining replicas as lost.
	Restored bool `json:"restored,omitempty"`
	// Metadata means that the metadata log itself may have lost records.
	Metadata bool `json:"metadata,omitempty"`
	// LostDirectories are the ids of data directories that must not return under those ids.
	LostDirectories []string `json:"lost_directories,omitempty"`
}

// Survivor identifies the replica from which a partition is recovered.
type Survivor struct {
	TopicID   string `json:"topic_id"`
	Partition int32  `json:"partition"`
	Replica   uint64 `json:"replica"`
	// NextReplica is Partition.NextReplica in the metadata on which the choice was based.
	NextReplica uint64 `json:"next_replica"`
}

// overlooked reports whether an intact voter was unknown when the survivor was chosen, as it is to an old backup.
func (s Survivor) overlooked(r Replica) bool {
	return r.ID >= s.NextReplica && !r.Lost && (r.State == ReplicaActive || r.State == ReplicaRemoving)
}

func (ReplaceBroker) command()    {}
func (CompleteRecovery) command() {}

// producerIDGap is how many producer ids are skipped after metadata was lost. A reused id could make a partition drop a
// new producer's batches as duplicates.
const producerIDGap = 1 << 32

func (e *execution) replaceBroker(c ReplaceBroker) (Result, error) {
	if err := e.image.FeatureLevel().Require(feature.Level5, "Replacing the data directory of a broker"); err != nil {
		return nil, err
	}
	id := c.Broker.ID
	if n := e.image.NodeOf(c.Broker.Directory); n != nil && n.ID == id {
		return BrokerRegistered{ID: id, Epoch: n.Epoch}, nil // a delayed request must not undo a later registration
	}
	if _, err := e.numberFor(c.Broker); kafkaproto.Code(err) != kerr.DuplicateBrokerRegistration.Code {
		return e.registerBroker(c.Broker) // there is nothing to replace
	}
	if old := e.image.Node(id); old != nil && (!old.Fenced || old.Epoch != c.Epoch) {
		return nil, kafkaproto.Faultf(kerr.StaleBrokerEpoch, "the previous incarnation of broker %d is not fenced yet", id)
	}
	res, err := e.registerAs(id, c.Broker)
	if err == nil && !c.KeepReplicas {
		e.changePartitions(func(_ kafkaproto.PartitionID, p Partition) Partition { return p.withLost(id) })
	}
	return res, err
}

func (e *execution) completeRecovery(c CompleteRecovery) (Result, error) {
	if err := e.image.FeatureLevel().Require(feature.Level5, "Unclean recovery"); err != nil {
		return nil, err
	}
	self, err := e.registered(c.Broker, 0, 0)
	if err != nil {
		return nil, err
	}
	lost, err := e.revokeDirectories(c.LostDirectories)
	if err != nil {
		return nil, err
	}
	if c.Restored {
		lost = append(lost, c.Broker)
	}
	survivors := make(map[kafkaproto.PartitionID]Survivor, len(c.Survivors))
	for _, s := range c.Survivors {
		topic, err := kafkaproto.ParseTopicID(s.TopicID)
		if err != nil {
			return nil, kafkaproto.Faultf(kerr.InvalidRequest, "unclean recovery: %v", err)
		}
		survivors[kafkaproto.PartitionID{Topic: topic, Partition: s.Partition}] = s
	}
	e.changePartitions(func(id kafkaproto.PartitionID, p Partition) Partition {
		p = p.withLost(lost...)
		// The lost metadata may include a claim, so neither replica may continue alone until a leader reports both.
		if now, _ := e.image.Eligibility(e.image.TopicByID(id.Topic), id.Partition); c.Metadata && len(now.Replicas) > 0 {
			p.Eligible = &Eligible{Replicas: []uint64{}}
		}
		s, chosen := survivors[id]
		own, here := p.ReplicaOn(c.Broker)
		switch {
		case chosen && !here && s.Replica == p.NextReplica && e.image.FeatureLevel() >= feature.Level6:
			// The survivor is outside the assignment. It leaves once the assigned brokers have caught up.
			own = Replica{ID: s.Replica, Node: c.Broker, State: ReplicaRemoving}
			p.Replicas, p.NextReplica = append(p.Replicas, own), p.NextReplica+1
		case !chosen || !here:
			return p
		case own.ID != s.Replica || slices.ContainsFunc(p.Replicas, s.overlooked):
			return p.withLost(c.Broker)
		}
		if p = p.recoveredFrom(own); p.NextReplica == s.NextReplica {
			p.NextReplica++ // every recovery must raise the partition epoch (salvage.MinTerm), and a repeated command need not
		}
		return p
	})
	if c.Metadata {
		e.emit(producerIDsRecord{Broker: c.Broker, Next: e.image.nextProducer + producerIDGap})
	}
	return BrokerChanged{Version: self.Version}, nil
}

// revokeDirectories fences brokers and registers an unused directory id for each, so that only ReplaceBroker readmits them.
func (e *execution) revokeDirectories(directories []string) (revoked []kafkaproto.NodeID, err error) {
	for _, old := range e.image.nodes {
		if !slices.Contains(directories, old.Directory) {
			continue
		}
		unused, err := kafkaproto.NewTopicID(e.env.Random)
		if err != nil {
			return nil, err
		}
		n := *old
		n.Directory, n.Version, n.Epoch, n.Fenced, n.Stopping = unused.String(), n.Version+1, e.image.version+1, true, true
		e.emit(nodeRecord{n})
		revoked = append(revoked, n.ID)
	}
	return revoked, nil
}

// changePartitions emits every partition whose replicas or eligible replicas the function changes.
func (e *execution) changePartitions(change func(kafkaproto.PartitionID, Partition) Partition) {
	changes := e.newChanges()
	for t := range e.image.Topics() {
		for n, p := range t.Partitions {
			next := change(kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)}, p)
			if !slices.Equal(next.Replicas, p.Replicas) || next.Eligible != p.Eligible || next.NextReplica != p.NextReplica {
				next.Version = p.Version + 1
				changes.add(t, int32(n), next)
			}
		}
	}
	changes.emit()
}

// withLost marks the replicas on some brokers as lost.
func (p Partition) withLost(brokers ...kafkaproto.NodeID) Partition {
	p.Replicas = slices.Clone(p.Replicas)
	for i, r := range p.Replicas {
		p.Replicas[i].Lost = r.Lost || slices.Contains(brokers, r.Node)
	}
	return p
}

// recoveredFrom keeps the target assignment, and gives every replica but the survivor a new id.
func (p Partition) recoveredFrom(survivor Replica) Partition {
	next := Partition{NextReplica: p.NextReplica, First: p.First, Eligible: p.Eligible}
	for _, r := range p.Replicas {
		switch {
		case r.ID == survivor.ID && r.State.Wanted():
			next.Replicas = append(next.Replicas, Replica{ID: r.ID, Node: r.Node})
		case r.ID == survivor.ID:
			next.Replicas = append(next.Replicas, Replica{ID: r.ID, Node: r.Node, State: ReplicaRemoving})
		case r.State.Wanted():
			next.Replicas = append(next.Replicas, Replica{ID: next.NextReplica, Node: r.Node, State: ReplicaHealing})
			next.NextReplica++
		}
	}
	next.NextReplica = max(next.NextReplica, recoveredReplicaID)
	return next
}

// recoveredReplicaID is the id up to which an unclean recovery skips. That records the recovery at every feature level.
const recoveredReplicaID = 1_000_000

// WasRecovered reports whether the partition has had an unclean recovery. An earlier replica may then hold records that
// the partition lacks.
func (p Partition) WasRecovered() bool { return p.NextReplica >= recoveredReplicaID }
