package meta

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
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

func TestGroupsOfAuthorsCountTowardsTheLimit(t *testing.T) {
	const limit = 40 << 10 // Two authors fit.
	groups, err := acl.NewGroups(strings.Repeat("g", 16<<10))
	checkErr(t, "the largest groups", err, "")
	author := &Author{Principal: "User:a", Groups: groups}
	m := newMachine(t, nil)
	m.do(t, RegisterBroker{ID: 1, Directory: "dir1", Features: featureRanges(feature.Newest())})
	m.do(t, setLevel(7, FeatureUpgrade))
	m.do(t, CreateTopics{Topics: []NewTopic{{Name: "t", Partitions: 1, Replication: -1}}})
	alter := func(r AlterResource) error {
		return m.do(t, AlterConfigs{Resources: []AlterResource{r}, User: "a", UserLimit: limit}).(AlterConfigsResult).Resources[0].Err
	}
	for i, want := range []string{"", "", "POLICY_VIOLATION"} {
		view := NewTopic{Name: fmt.Sprint("v", i), Partitions: -1, Replication: -1, Author: author, Config: []ConfigValue{
			{Name: config.ViewSource, Value: str("t")}, {Name: "view.filter", Value: str("key = 'k'")},
		}}
		checkErr(t, view.Name, m.do(t, CreateTopics{Topics: []NewTopic{view}, User: "a", UserLimit: limit}).(CreateTopicsResult).Topics[0].Err, want)
		checkErr(t, fmt.Sprint("dead letters ", i), alter(AlterResource{
			Type: ResourceGroup, Name: fmt.Sprint("d", i), DeadLetterAuthor: author, Ops: []AlterOp{{Name: config.DeadLetterTopicKey, Value: str("dlq.t")}},
		}), want)
		m.image, err = Load(m.image.Snapshot())
		checkErr(t, "load", err, "")
	}
	filter := AlterResource{Type: ResourceGroup, Name: "f", Author: author, Ops: []AlterOp{{Name: config.ShareFilterKey, Value: str("key = 'k'")}}}
	checkErr(t, "a filter", alter(filter), "POLICY_VIOLATION")
	checkErr(t, "deletion", alter(AlterResource{Type: ResourceGroup, Name: "d0", Ops: []AlterOp{{Name: config.DeadLetterTopicKey, Op: OpDelete}}}), "")
	checkErr(t, "a filter after the deletion", alter(filter), "")

	small := NewTopic{Name: "small", Partitions: -1, Replication: -1, Author: &Author{Principal: "User:a"}, Config: []ConfigValue{
		{Name: config.ViewSource, Value: str("t")}, {Name: "view.filter", Value: str("key = 'k'")},
	}}
	checkErr(t, "no groups", m.do(t, CreateTopics{Topics: []NewTopic{small}, User: "a", UserLimit: limit}).(CreateTopicsResult).Topics[0].Err, "")
	checkErr(t, "a larger author", alter(AlterResource{Type: ResourceTopic, Name: "small", Author: author}), "POLICY_VIOLATION")
	longFilter := []AlterOp{{Name: "view.filter", Value: str("key = '" + strings.Repeat("k", 1000) + "'")}}
	tight := AlterConfigs{Resources: []AlterResource{{Type: ResourceTopic, Name: "small", Author: small.Author, Ops: longFilter}}, User: "b", UserLimit: 36 << 10}
	checkErr(t, "a longer filter from another user", m.do(t, tight).(AlterConfigsResult).Resources[0].Err, "POLICY_VIOLATION")
	checkErr(t, "a smaller author", alter(AlterResource{Type: ResourceTopic, Name: "v0", Author: small.Author}), "")
	checkErr(t, "a larger author that fits", alter(AlterResource{Type: ResourceTopic, Name: "small", Author: author}), "")
}
