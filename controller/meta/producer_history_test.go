package meta

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func TestProducerBaseIsRandomFromLevel13(t *testing.T) {
	bases := make(map[kafkaproto.ProducerID]bool)
	m := newMachine(t, nil)
	allocate := func() kafkaproto.ProducerID { return m.do(t, AllocateProducerIDs{Node: 1}).(ProducerIDBlock).First }

	for range 100 {
		m.image = Empty()
		m.env.BootstrapLevel = feature.Level12
		m.do(t, InitCluster{ClusterID: "4L6g3nShT-eMCtK--X86sw"})
		if first := allocate(); first != 0 || m.image.LowestProducerID() != 0 {
			t.Fatalf("level 12 begins at %d, and discards the ids below %d", first, m.image.LowestProducerID())
		}

		upgraded, err := m.image.Apply(featureRecord{Feature{Name: feature.Name, Level: int16(feature.Level13)}})
		if err != nil {
			t.Fatal(err)
		}
		m.image = upgraded
		base, second := allocate(), allocate()
		inRange := base >= upgraded.LowestProducerID() && base > ProducerIDBlockSize && base < MirrorProducerIDs/2
		if !inRange || bases[base] || second != base+ProducerIDBlockSize {
			t.Fatalf("level 13 begins at %d and continues at %d", base, second)
		}
		bases[base] = true
	}
}

func TestHoldsHistoryOf(t *testing.T) {
	m := newMachine(t, nil)
	m.image = Empty()
	m.env.BootstrapLevel = feature.Level13
	m.do(t, InitCluster{ClusterID: "4L6g3nShT-eMCtK--X86sw"})
	for id := kafkaproto.NodeID(1); id <= 3; id++ {
		m.do(t, RegisterBroker{ID: id, Directory: fmt.Sprint("dir", id), Features: featureRanges(feature.Newest())})
	}

	allocate := func() kafkaproto.ProducerID { return m.do(t, AllocateProducerIDs{Node: 1}).(ProducerIDBlock).First }
	create := func(name string, replication int16) {
		m.do(t, CreateTopics{Topics: []NewTopic{{Name: name, Partitions: 1, Replication: replication}}})
	}
	check := func(name string, producer kafkaproto.ProducerID, want bool) {
		t.Helper()
		if got := m.image.HoldsHistoryOf(m.image.Topic(name).ID, producer); got != want {
			t.Errorf("topic %s and producer %d: %v, want %v", name, producer, got, want)
		}
	}

	create("first", 3)
	m.image.nextProducer = ProducerIDBlockSize // from before the upgrade
	check("first", 0, false)

	early := allocate()
	create("single", 1)
	check("first", early, true)
	check("first", 0, false)
	check("first", m.image.nextProducer, false)
	check("single", early, false)

	m.image.tombstones = []id{{1}}
	create("second", 3)
	late := allocate()
	check("first", early, true)
	check("second", early, false)
	check("second", late, true)

	m.env.MinProducerID = m.image.UnusedProducerID(0)
	recovered := allocate()
	check("first", late, false)
	check("first", recovered, true)

	m.env.ImportedTopicID = kafkaproto.TopicID{2}
	create("imported", 3)
	check("imported", allocate(), false)
}
