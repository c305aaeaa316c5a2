package meta

import (
	"slices"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// upgradedPairs returns a cluster with the two-replica topic "old" from level 1, and "new" and the offsets topic from level 5.
func upgradedPairs(t *testing.T) *machine {
	m := newMachine(t, nil, 1, 2, 3)
	create := func(name string) {
		m.do(t, CreateTopics{Internal: true, Topics: []NewTopic{{Name: name, Partitions: -1, Replication: -1, Assignment: assign(ids{1, 2})}}})
	}
	create("old")
	if _, ok := m.image.Eligibility(m.image.Topic("old"), 0); ok {
		t.Fatal("failover is available before level 5")
	}
	var err error
	if m.image, err = m.image.Apply(featureRecord{Feature{Name: feature.Name, Level: int16(feature.Level5)}}); err != nil {
		t.Fatal(err)
	}
	create("new")
	create(ConsumerOffsets)
	return m
}

func TestSetEligible(t *testing.T) {
	m := upgradedPairs(t)
	change := func(topic string, version int64, replicas ...uint64) EligibleChange {
		return EligibleChange{kafkaproto.PartitionID{Topic: m.image.Topic(topic).ID}, version, Eligible{Replicas: replicas}}
	}
	check := func(name string, want []bool, changes ...EligibleChange) {
		t.Helper()
		if got := m.do(t, SetEligible{changes}).(EligibleSet).Applied; !slices.Equal(got, want) {
			t.Errorf("%s: applied %v, want %v", name, got, want)
		}
	}
	check("invalid", make([]bool, 5), change("new", 1), change("new", 1, 1, 1), change("new", 1, 1, 3), EligibleChange{},
		change(ConsumerOffsets, 1, 1))
	check("competing claims", []bool{true, false}, change("new", 1, 1), change("new", 1, 2))
	check("claim after a restart", []bool{true}, change("new", 2, 1))
	check("report from before the restart", []bool{false}, change("new", 2, 1, 2))
	m.do(t, AlterPartitionReassignments{Partitions: []ReassignPartition{{Topic: "new", Replicas: ids{2, 1}}}})
	check("claim of the stale replica", []bool{false}, change("new", 4, 2))
	check("report", []bool{true}, change("new", 4, 1, 2))
	check("claim after the report", []bool{true}, change("new", 5, 2))
}

func TestExistingTopicsMustOptIn(t *testing.T) {
	m := upgradedPairs(t)
	m.do(t, CreatePartitions{Topics: []GrowTopic{{Name: "old", Count: 2}, {Name: "new", Count: 2}}})
	img, err := Load(m.image.Snapshot())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		topic, mode string
		minISR      int
		want        bool
	}{{"old", "auto", 1, false}, {"old", "true", 1, true}, {"new", "auto", 1, true}, {"new", "false", 1, false}, {"new", "true", 2, false}} {
		if img.Topic(c.topic).FailsOver(&config.Topic{TwoReplicaFailover: c.mode, MinInsync: c.minISR}) != c.want {
			t.Errorf("wrong result for %+v", c)
		}
	}
}

func TestSnapshotKeepsRecentDeletions(t *testing.T) {
	img := *upgradedPairs(t).image
	topic := func(n int) kafkaproto.TopicID { return kafkaproto.TopicID{1, byte(n), byte(n >> 8)} }
	for n := range maxTombstones + 1 {
		img.addTombstone(topic(n))
	}
	loaded, err := Load(img.Snapshot())
	if err != nil {
		t.Fatal(err)
	}
	if loaded.WasDeleted(topic(0)) || !loaded.WasDeleted(topic(1)) || !loaded.WasDeleted(topic(maxTombstones)) {
		t.Errorf("the snapshot does not hold exactly the last %d deletions", maxTombstones)
	}
}

// The lost metadata records may include a claim, after which the other replica lacks acknowledged records.
func TestMetadataRecoveryRevokesEligibility(t *testing.T) {
	m := upgradedPairs(t)
	set := func(replicas ...uint64) bool {
		topic := m.image.Topic("new")
		change := EligibleChange{kafkaproto.PartitionID{Topic: topic.ID}, topic.Partitions[0].Version, Eligible{Replicas: replicas}}
		return m.do(t, SetEligible{[]EligibleChange{change}}).(EligibleSet).Applied[0]
	}
	m.do(t, CompleteRecovery{Broker: 3, Metadata: true})
	var err error
	if m.image, err = Load(m.image.Snapshot()); err != nil {
		t.Fatal(err)
	}
	if set(1) || set(2) {
		t.Fatal("granted a claim from metadata that may be outdated")
	}
	if !set(1, 2) {
		t.Fatal("rejected the leader's report")
	}
	if m.do(t, CompleteRecovery{Broker: 3}); !set(2) {
		t.Error("a recovery that kept the metadata disabled failover")
	}
}
