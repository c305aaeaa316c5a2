package meta

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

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

	early := allocate()
	create("first", 3)
	create("single", 1)
	check("first", early, true)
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
