package meta

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

var coordinatorTopics = []string{ConsumerOffsets, TransactionState, ShareGroupState}

// machineWithFactor has no brokers, and the same replication factor for all internal topics.
func machineWithFactor(t *testing.T, level feature.Level, factor int) *machine {
	value := strconv.Itoa(factor)
	m := newMachine(t, map[string]string{
		"offsets.topic.replication.factor": value, "offsets.topic.num.partitions": "2",
		"transaction.state.log.replication.factor": value, "transaction.state.log.num.partitions": "2",
		"share.coordinator.state.topic.replication.factor": value, "share.coordinator.state.topic.num.partitions": "2",
	})
	m.image = Empty()
	m.env.BootstrapLevel = level
	m.do(t, InitCluster{ClusterID: "4L6g3nShT-eMCtK--X86sw"})
	return m
}

func (m *machine) registerUpTo(t *testing.T, brokers int) {
	for id := len(m.image.Brokers()) + 1; id <= brokers; id++ {
		m.do(t, RegisterBroker{ID: kafkaproto.NodeID(id), Directory: fmt.Sprint("dir", id), Features: featureRanges(feature.Newest())})
	}
}

func (m *machine) createCoordinatorTopics(t *testing.T) {
	for _, name := range coordinatorTopics {
		topic := InternalTopic(name, config.NewResolver(m.env.Static).Broker())
		m.do(t, CreateTopics{Internal: true, Topics: []NewTopic{topic}})
	}
}

func (m *machine) expectInternalReplicas(t *testing.T, when string, want int) {
	t.Helper()
	for _, name := range coordinatorTopics {
		for _, p := range m.image.Topic(name).Partitions {
			if len(p.Target()) != want {
				t.Errorf("%s: %s is on %v, want %d replicas", when, name, p.Target(), want)
			}
		}
	}
}

func TestReplicasOfInternalTopics(t *testing.T) {
	// Each list has the replicas with 1 to 7 brokers.
	for level, bySetting := range map[feature.Level]map[int][7]int{
		feature.Level9: {
			1: {1, 1, 1, 1, 1, 1, 1},
			2: {1, 1, 1, 1, 1, 1, 1},
			3: {1, 1, 3, 3, 3, 3, 3},
			4: {1, 1, 3, 3, 3, 3, 3},
			5: {1, 1, 3, 3, 3, 3, 3},
		},
		feature.Level10: {
			1: {1, 1, 1, 1, 1, 1, 1},
			2: {1, 2, 3, 3, 3, 3, 3},
			3: {1, 1, 3, 3, 3, 3, 3},
			4: {1, 1, 3, 4, 5, 5, 5},
			5: {1, 1, 3, 3, 5, 5, 5},
			6: {1, 1, 3, 3, 5, 6, 7},
		},
	} {
		for setting, replicas := range bySetting {
			for i, want := range replicas {
				brokers := i + 1
				when := fmt.Sprintf("level %d, setting %d, %d brokers", level, setting, brokers)

				created := machineWithFactor(t, level, setting)
				created.registerUpTo(t, brokers)
				created.createCoordinatorTopics(t)
				created.expectInternalReplicas(t, when+", created", want)

				grown := machineWithFactor(t, level, setting)
				grown.registerUpTo(t, 1)
				grown.createCoordinatorTopics(t)
				grown.registerUpTo(t, brokers)
				grown.do(t, GrowInternalTopics{})
				grown.expectInternalReplicas(t, when+", grown", want)
			}
		}
	}
}

func TestInternalTopicsGrowAfterFinalization(t *testing.T) {
	m := machineWithFactor(t, feature.Level9, 2)
	m.registerUpTo(t, 3)
	m.createCoordinatorTopics(t)
	m.do(t, GrowInternalTopics{})
	m.expectInternalReplicas(t, "before", 1)

	m.do(t, UpdateFeatures{Updates: []FeatureUpdate{{Name: feature.Name, Level: int16(feature.Level10), Type: FeatureUpgrade}}})
	m.do(t, GrowInternalTopics{})
	m.expectInternalReplicas(t, "after", 3)
}
