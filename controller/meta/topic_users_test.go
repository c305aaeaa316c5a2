package meta

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func TestTopicsOfAUserAreLimited(t *testing.T) {
	const limit = 4 * replicaBytes
	m := newMachine(t, nil)
	m.do(t, RegisterBroker{ID: 1, Directory: "dir1", Features: featureRanges(feature.Newest())})
	m.do(t, setLevel(7, FeatureUpgrade))
	for _, step := range []struct {
		user, topic string
		partitions  int32
		rejected    bool
	}{
		{"a", "a1", 5, true}, {"a", "a1", 2, false}, {"a", "a1", 3, false}, {"a", "a2", 2, true}, {"a", "a1", 5, true},
		{"b", "b1", 1, false}, {"", "ops", 9, false}, {"b", "ops", 10, true},
		{"", "a1", 4, false}, {"a", "a2", 1, true}, // the operator's change leaves the topic with its user
		{"c", "b1", 2, false}, {"b", "b2", 4, false}, {"c", "c1", 3, true}, // another user takes it over
	} {
		var err error
		if m.image.Topic(step.topic) == nil {
			topics := []NewTopic{{Name: step.topic, Partitions: step.partitions, Replication: -1}}
			err = m.do(t, CreateTopics{Topics: topics, User: step.user, UserLimit: limit}).(CreateTopicsResult).Topics[0].Err
		} else {
			topics := []GrowTopic{{Name: step.topic, Count: step.partitions}}
			err = m.do(t, CreatePartitions{Topics: topics, User: step.user, UserLimit: limit}).(CreatePartitionsResult).Topics[0].Err
		}
		if errors.Is(err, kerr.PolicyViolation) != step.rejected || (err != nil) != step.rejected {
			t.Fatalf("%+v: %v", step, err)
		}
		if m.image, err = Load(m.image.Snapshot()); err != nil {
			t.Fatal(err)
		}
	}
}
