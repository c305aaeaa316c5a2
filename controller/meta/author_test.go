package meta

import (
	"reflect"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func TestTopicAuthors(t *testing.T) {
	m := newMachine(t, nil)
	m.do(t, RegisterBroker{ID: 1, Directory: "dir1", Features: featureRanges(feature.Newest())})
	alice, bob := &Author{Principal: "User:alice", Host: "::1"}, &Author{Principal: "User:bob", Scram: true}
	create := func(name string, settings ...ConfigValue) Command {
		return CreateTopics{Topics: []NewTopic{{Name: name, Partitions: -1, Replication: -1, Config: settings, Author: alice}}}
	}
	alter := func(name string, author *Author, ops ...AlterOp) {
		t.Helper()
		res := m.do(t, AlterConfigs{Resources: []AlterResource{{Type: ResourceTopic, Name: name, Ops: ops, Author: author}}})
		if err := res.(AlterConfigsResult).Resources[0].Err; err != nil {
			t.Fatal(err)
		}
	}
	want := func(name string, author *Author) {
		t.Helper()
		loaded, err := Load(m.image.Snapshot())
		if err != nil {
			t.Fatal(err)
		}
		for _, img := range []*Image{m.image, loaded} {
			if got := img.Topic(name).Author(); !reflect.DeepEqual(got, author) {
				t.Errorf("the author of %s is %v, want %v", name, got, author)
			}
		}
	}
	m.do(t, setLevel(5, FeatureUpgrade))
	m.do(t, create("plain"))
	view := create("view", ConfigValue{config.ViewSource, new("plain")}, ConfigValue{config.ViewFilter, new("offset > 0")})
	m.fails(t, view, "UNSUPPORTED_VERSION")
	m.do(t, setLevel(6, FeatureUpgrade))
	m.do(t, view)
	want("plain", nil)
	want("view", alice)
	alter("view", bob, AlterOp{Name: config.ViewSource, Value: new("plain")})
	want("view", bob)

	acked := []AlterOp{{Name: config.RetentionPolicyKey, Value: new("acked")}, {Name: config.AckedGroupsKey, Value: new("g")}}
	alter("plain", alice, acked...)
	alter("plain", nil, AlterOp{Name: "segment.ms", Value: new("70000")})
	m.do(t, CreatePartitions{Topics: []GrowTopic{{Name: "plain", Count: 3}}})
	want("plain", alice)
	alter("plain", nil, AlterOp{Name: config.RetentionPolicyKey, Op: OpDelete}, AlterOp{Name: config.AckedGroupsKey, Op: OpDelete})
	alter("plain", nil, acked...)
	want("plain", nil)
}

func TestFilterAuthor(t *testing.T) {
	m := newMachine(t, nil)
	m.do(t, RegisterBroker{ID: 1, Directory: "dir1", Features: featureRanges(feature.Newest())})
	m.do(t, setLevel(6, FeatureUpgrade))
	alice, bob := &Author{Principal: "User:alice"}, &Author{Principal: "User:bob"}
	filter := AlterOp{Name: config.ShareFilterKey, Value: new("offset > 0")}
	for i, step := range []struct {
		op       AlterOp
		by, want *Author
	}{
		{filter, alice, alice},
		{AlterOp{Name: "share.order", Value: new("key")}, nil, alice},
		{filter, nil, alice},
		{filter, bob, bob},
		{AlterOp{Name: config.ShareFilterKey, Op: OpDelete}, nil, nil},
	} {
		m.do(t, AlterConfigs{Resources: []AlterResource{{Type: ResourceGroup, Name: "g", Ops: []AlterOp{step.op}, Author: step.by}}})
		loaded, err := Load(m.image.Snapshot())
		if err != nil {
			t.Fatal(err)
		}
		if got := loaded.FilterAuthor("g"); !reflect.DeepEqual(got, step.want) {
			t.Errorf("step %d: the author is %v, want %v", i, got, step.want)
		}
	}
}
