package meta

import (
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// lossMachine has three brokers and the topic t, with one partition on all of them.
func lossMachine(t *testing.T, level feature.Level) *machine {
	m := newMachine(t, nil, 1, 2, 3)
	for _, n := range m.image.Nodes() {
		m.do(t, RegisterBroker{ID: n.ID, Directory: n.Directory, Features: featureRanges(feature.Newest())})
	}
	m.do(t, setLevel(int16(level), FeatureUpgrade))
	m.do(t, CreateTopics{Topics: []NewTopic{{Name: "t", Partitions: -1, Replication: -1, Assignment: assign(ids{1, 2, 3})}}})
	return m
}

func (m *machine) replacement(id kafkaproto.NodeID, directory string) ReplaceBroker {
	return ReplaceBroker{Epoch: m.image.Node(id).Epoch,
		Broker: RegisterBroker{ID: id, Directory: directory, Features: featureRanges(feature.Newest())}}
}

func (m *machine) hasReplicas(t *testing.T, want ...Replica) {
	t.Helper()
	if got := m.image.Topic("t").Partitions[0].Replicas; !slices.Equal(got, want) {
		t.Fatalf("replicas are %+v, want %+v", got, want)
	}
	checkReplay(t, m)
}

func TestReplaceBroker(t *testing.T) {
	m := lossMachine(t, feature.Level4)
	m.fails(t, m.replacement(3, "new"), "UNSUPPORTED_VERSION")
	m.fails(t, CompleteRecovery{Broker: 1}, "UNSUPPORTED_VERSION")

	m = lossMachine(t, feature.Level5)
	old, replace, late := m.image.Node(3).Directory, m.replacement(3, "new"), m.replacement(3, "late")
	m.fails(t, replace, "STALE_BROKER_EPOCH")
	m.do(t, ChangeBroker{ID: 3, Change: FenceBroker})
	m.do(t, replace)
	one, two := Replica{ID: 1, Node: 1}, Replica{ID: 2, Node: 2}
	m.hasReplicas(t, one, two, Replica{ID: 3, Node: 3, Lost: true})
	m.fails(t, RegisterBroker{ID: 3, Directory: old}, "DUPLICATE_BROKER_REGISTRATION")

	m.do(t, ReplaceReplica{Partition: kafkaproto.PartitionID{Topic: m.image.Topic("t").ID}, Replica: 3})
	m.do(t, replace) // a repeated request does not affect the new replica
	m.do(t, ChangeBroker{ID: 3, Change: FenceBroker})
	m.fails(t, late, "STALE_BROKER_EPOCH")
	replace = m.replacement(3, "third")
	replace.KeepReplicas = true
	m.do(t, replace)
	m.hasReplicas(t, one, two, Replica{ID: 4, Node: 3, State: ReplicaHealing})
}

func TestRecoveryFromOutsideTheAssignment(t *testing.T) {
	m := lossMachine(t, feature.Level6)
	m.do(t, CreateTopics{Topics: []NewTopic{{Name: "u", Partitions: -1, Replication: -1, Assignment: assign(ids{1, 2})}}})
	c := CompleteRecovery{Broker: 3, Survivors: []Survivor{{TopicID: m.image.Topic("u").ID.String(), Replica: 3, NextReplica: 4}}}
	for _, first := range []uint64{4, recoveredReplicaID} { // the command may be repeated
		m.do(t, c)
		want := []Replica{{ID: first, Node: 1, State: ReplicaHealing}, {ID: first + 1, Node: 2, State: ReplicaHealing},
			{ID: 3, Node: 3, State: ReplicaRemoving}}
		if got := m.image.Topic("u").Partitions[0].Replicas; !slices.Equal(got, want) {
			t.Fatalf("replicas are %+v, want %+v", got, want)
		}
	}
	checkReplay(t, m)
}

func TestCompleteRecovery(t *testing.T) {
	m := lossMachine(t, feature.Level5)
	topic, lost := m.image.Topic("t").ID, m.image.Node(3).Directory
	c := CompleteRecovery{Broker: 2, Metadata: true, Restored: true, LostDirectories: []string{lost},
		Survivors: []Survivor{{TopicID: topic.String(), Replica: 2, NextReplica: 4}}}
	m.do(t, c)
	m.hasReplicas(t, Replica{ID: 4, Node: 1, State: ReplicaHealing}, Replica{ID: 2, Node: 2}, Replica{ID: 5, Node: 3, State: ReplicaHealing})
	m.fails(t, RegisterBroker{ID: 3, Directory: lost}, "DUPLICATE_BROKER_REGISTRATION")
	if m.image.nextProducer < producerIDGap {
		t.Errorf("producer ids continue at %d", m.image.nextProducer)
	}

	// The same command from an old backup must not replace the voters that have caught up since.
	m.do(t, CompleteReassignment{Partition: kafkaproto.PartitionID{Topic: topic}, Version: 2, Leader: 2, Voters: []uint64{2, 4, 5}})
	m.do(t, c)
	m.hasReplicas(t, Replica{ID: 4, Node: 1}, Replica{ID: 2, Node: 2, Lost: true}, Replica{ID: 5, Node: 3})
}
