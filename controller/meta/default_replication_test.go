package meta

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func TestDefaultReplication(t *testing.T) {
	file := func(factor string) map[string]string {
		if factor == "" {
			return nil
		}
		return map[string]string{config.ReplicationKey: factor}
	}

	for name, c := range map[string]struct {
		controller  string   // the setting of the active controller
		brokers     []string // the setting of each broker
		controllers int
		want        int
	}{
		"one broker":                      {brokers: []string{""}, want: 1},
		"two brokers":                     {brokers: []string{"", ""}, want: 1},
		"three brokers":                   {brokers: []string{"", "", ""}, want: 3},
		"five brokers":                    {brokers: []string{"", "", "", "", ""}, want: 3},
		"controllers are no brokers":      {brokers: []string{"", ""}, controllers: 3, want: 1},
		"three brokers and a controller":  {brokers: []string{"", "", ""}, controllers: 1, want: 3},
		"the controller asks for one":     {controller: "1", brokers: []string{"", "", ""}, want: 1},
		"all brokers ask for one":         {brokers: []string{"1", "1", "1"}, controllers: 1, want: 1},
		"only one broker asks for one":    {brokers: []string{"1", "", ""}, want: 3},
		"the only broker asks for three":  {brokers: []string{"3"}, controllers: 1, want: 3},
		"the controller has the last say": {controller: "2", brokers: []string{"3", "3", "3"}, controllers: 1, want: 2},
	} {
		m := newMachine(t, file(c.controller))
		image := *m.image
		for n, factor := range c.brokers {
			image.putNode(Node{ID: kafkaproto.NodeID(n + 1), Directory: fmt.Sprint("dir", n), Defaults: &Defaults{Values: file(factor)}})
		}
		for n := range c.controllers {
			image.putNode(Node{ID: kafkaproto.NodeID(n + 100), Directory: fmt.Sprint("controller", n), Role: RoleController})
		}

		if got := image.DefaultReplication(m.env.Static); got != c.want {
			t.Errorf("%s: %d replicas, want %d", name, got, c.want)
		}
	}
}

func TestThreeReplicasWhileABrokerIsDown(t *testing.T) {
	m := newMachine(t, nil, 1, 2, 3)
	down := *m.image.Node(3)
	down.Fenced = true
	m.image.putNode(down)

	offsets := InternalTopic(ConsumerOffsets, config.NewResolver(m.env.Static).Broker())
	for _, c := range []struct {
		cmd  CreateTopics
		want int16
	}{
		{cmd: CreateTopics{Topics: []NewTopic{{Name: "unset", Partitions: -1, Replication: -1}}}, want: 3},
		{cmd: CreateTopics{Topics: []NewTopic{{Name: "one", Partitions: -1, Replication: 1}}}, want: 1},
		{cmd: CreateTopics{Topics: []NewTopic{offsets}, Internal: true}, want: 3},
	} {
		row := m.do(t, c.cmd).(CreateTopicsResult).Topics[0]
		if row.Err != nil || row.Replication != c.want {
			t.Errorf("%+v, want %d replicas", row, c.want)
		}
	}
}

func TestDefaultReplicationBesideACordonedBroker(t *testing.T) {
	for name, c := range map[string]struct {
		settings map[string]string
		cordoned []string
		drained  []string
		want     int16 // -1 for a rejection
	}{
		"unset":        {cordoned: []string{"3"}, want: 2},
		"set to 1":     {settings: map[string]string{config.ReplicationKey: "1"}, cordoned: []string{"3"}, want: 1},
		"set to 3":     {settings: map[string]string{config.ReplicationKey: "3"}, cordoned: []string{"3"}, want: -1},
		"two cordoned": {cordoned: []string{"2", "3"}, want: -1},

		"drained":              {drained: []string{"3"}, want: 2},
		"drained, set to 3":    {settings: map[string]string{config.ReplicationKey: "3"}, drained: []string{"3"}, want: 3},
		"two drained":          {drained: []string{"2", "3"}, want: 3},
		"cordoned and drained": {cordoned: []string{"2"}, drained: []string{"3"}, want: 2},
	} {
		m := newMachine(t, c.settings)
		m.image = Empty()
		m.env.BootstrapLevel = feature.Level13
		m.do(t, InitCluster{ClusterID: "4L6g3nShT-eMCtK--X86sw"})
		for id := range kafkaproto.NodeID(3) {
			m.do(t, RegisterBroker{ID: id + 1, Directory: fmt.Sprint("dir", id), Features: featureRanges(feature.Newest())})
		}
		for _, id := range c.cordoned {
			ops := []AlterOp{{Name: config.CordonKey, Value: new("*")}}
			m.do(t, AlterConfigs{Resources: []AlterResource{{Type: ResourceBroker, Name: id, Ops: ops}}})
		}
		for _, id := range c.drained {
			ops := []AlterOp{{Name: config.DrainKey, Value: new("true")}}
			m.do(t, AlterConfigs{Resources: []AlterResource{{Type: ResourceBroker, Name: id, Ops: ops}}})
		}

		row := m.do(t, CreateTopics{Topics: []NewTopic{{Name: "t", Partitions: 1, Replication: -1}}}).(CreateTopicsResult).Topics[0]
		if c.want == 2 && len(c.cordoned) == 0 {
			if made := m.image.Topic("t"); !made.Provisional() || slices.Contains(made.Partitions[0].Nodes(), 3) {
				t.Errorf("%s: %+v, want a provisional topic that avoids broker 3", name, made)
			}
		}
		if (row.Err != nil) != (c.want < 0) || (row.Err == nil && row.Replication != c.want) {
			t.Errorf("%s: %+v, want %d replicas", name, row, c.want)
		}
	}
}

func TestTopicsOfAFormingCluster(t *testing.T) {
	for name, c := range map[string]struct {
		level    feature.Level
		settings map[string]string
		later    map[string]string // replaces the settings once the topics exist
		want     map[string]int
	}{
		"unset":     {level: feature.Level13, want: map[string]int{"unset": 3, "one": 1, "lowered": 1, "chosen": 2}},
		"set to 1":  {level: feature.Level13, settings: map[string]string{config.ReplicationKey: "1"}, want: map[string]int{"unset": 1}},
		"then to 1": {level: feature.Level13, later: map[string]string{config.ReplicationKey: "1"}, want: map[string]int{"unset": 1}},
		"then to 2": {level: feature.Level13, later: map[string]string{config.ReplicationKey: "2"}, want: map[string]int{"unset": 3}},
		"old level": {level: feature.Level12, want: map[string]int{"unset": 1}},
	} {
		m := newMachine(t, c.settings)
		m.image = Empty()
		m.env.BootstrapLevel = c.level
		m.do(t, InitCluster{ClusterID: "4L6g3nShT-eMCtK--X86sw"})
		join := func(id kafkaproto.NodeID) {
			m.do(t, RegisterBroker{ID: id, Directory: fmt.Sprint("dir", id), Features: featureRanges(feature.Newest())})
		}
		reassign := func(topic string, replicas ...kafkaproto.NodeID) {
			m.do(t, AlterPartitionReassignments{Partitions: []ReassignPartition{{Topic: topic, Replicas: replicas}}})
		}

		join(1)
		m.do(t, CreateTopics{Topics: []NewTopic{
			{Name: "unset", Partitions: 3, Replication: -1}, {Name: "one", Partitions: 1, Replication: 1},
			{Name: "lowered", Partitions: 1, Replication: -1}, {Name: "chosen", Partitions: 1, Replication: -1},
		}})
		m.env.Static = m.env.Static.With("restart", c.later)
		join(2)
		m.do(t, GrowInternalTopics{Provisional: true})
		reassign("chosen", 1, 2)
		join(3)
		reassign("lowered", 1, 2, 3)
		reassign("lowered", 1)

		for range 3 {
			restarted, err := Empty().Apply(m.image.Snapshot()...)
			if err != nil {
				t.Fatal(err)
			}
			m.image = restarted
			m.do(t, GrowInternalTopics{Max: 1, Provisional: true})
		}

		for topic, want := range c.want {
			for n, p := range m.image.Topic(topic).Partitions {
				if len(p.Target()) != want || m.image.Topic(topic).Provisional() != (c.later != nil && want == 1) {
					t.Errorf("%s: %s-%d has the replicas %v, want %d", name, topic, n, p.Target(), want)
				}
			}
		}
	}
}
