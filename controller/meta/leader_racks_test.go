package meta

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// rackedMachine has brokers 1 to 4 in the racks a to d, and the static default "c,b".
func rackedMachine(t *testing.T, level feature.Level) *machine {
	m := newMachine(t, map[string]string{config.LeaderRacksKey: "c,b"})
	m.image, m.env.BootstrapLevel = Empty(), level
	m.do(t, InitCluster{ClusterID: "4L6g3nShT-eMCtK--X86sw"})
	for n, rack := range []string{"a", "b", "c", "d"} {
		m.do(t, RegisterBroker{ID: kafkaproto.NodeID(n + 1), Directory: rack, Rack: rack, Features: featureRanges(feature.Level10)})
	}
	return m
}

func setLeaderRacks(t *testing.T, m *machine, kind ResourceType, name, value string) error {
	change := AlterResource{Type: kind, Name: name, Ops: []AlterOp{{Name: config.LeaderRacksKey, Value: &value}}}
	return m.do(t, AlterConfigs{Resources: []AlterResource{change}}).(AlterConfigsResult).Resources[0].Err
}

func TestLeaderRacksNeedLevel10(t *testing.T) {
	m := rackedMachine(t, feature.Level9)
	m.do(t, CreateTopics{Topics: []NewTopic{{Name: "t", Partitions: 4, Replication: 3}}})
	if _, leaders := m.image.ReplicasOn(3); leaders != 1 {
		t.Errorf("broker 3 leads %d of 4 partitions", leaders)
	}
	checkErr(t, "topic", setLeaderRacks(t, m, ResourceTopic, "t", "a"), "INVALID_CONFIG")
	checkErr(t, "default", setLeaderRacks(t, m, ResourceBroker, "", "a"), "INVALID_CONFIG")
}

func TestLeaderRacksSetting(t *testing.T) {
	m := rackedMachine(t, feature.Level10)
	m.do(t, CreateTopics{Topics: []NewTopic{{Name: "t", Partitions: 2, Replication: 3}}})
	m.do(t, CreatePartitions{Topics: []GrowTopic{{Name: "t", Count: 4}}})
	if _, leaders := m.image.ReplicasOn(3); leaders != 4 {
		t.Errorf("broker 3 leads %d of 4 partitions", leaders)
	}

	for _, bad := range []string{"a,,b", strings.Repeat("a,", 16) + "a", strings.Repeat("a", 256), "\xff"} {
		checkErr(t, bad, setLeaderRacks(t, m, ResourceTopic, "t", bad), "INVALID_CONFIG")
	}
	checkErr(t, "one broker", setLeaderRacks(t, m, ResourceBroker, "1", "a"), "INVALID_REQUEST")

	for _, step := range []struct {
		kind              ResourceType
		name, value, want string
	}{
		{ResourceBroker, "", "d", "[d]"},
		{ResourceTopic, "t", " b, a ,b", "[b a]"},
		{ResourceTopic, "t", "", "[]"},
	} {
		checkErr(t, step.value, setLeaderRacks(t, m, step.kind, step.name, step.value), "")
		if got := fmt.Sprint(m.image.LeaderRacks(m.image.Topic("t").Config, m.env.Static)); got != step.want {
			t.Errorf("after %+v the racks are %s", step, got)
		}
	}
}

func TestReassignmentAgainstLeaderRacks(t *testing.T) {
	type ids = []kafkaproto.NodeID
	for name, c := range map[string]struct {
		to, seen ids
		drained  bool
		manual   bool
		free     int64 // on broker 3, of 100
		want     string
	}{
		"another leader":              {to: ids{2, 3, 1}, seen: ids{3, 2, 1}, want: "POLICY_VIOLATION"},
		"an order by Kafka's tools":   {to: ids{2, 3, 1}},
		"another leader in a drain":   {to: ids{2, 1, 3}, seen: ids{3, 2, 1}, drained: true},
		"a move by Sluice's tools":    {to: ids{4, 3, 2}, seen: ids{3, 2, 1}, want: "POLICY_VIOLATION"},
		"a move by Kafka's tools":     {to: ids{4, 3, 2}},
		"a move out of the racks":     {to: ids{4, 1}, seen: ids{3, 2, 1}, want: "POLICY_VIOLATION"},
		"a move to the second choice": {to: ids{2, 4, 1}, seen: ids{3, 2, 1}, want: "POLICY_VIOLATION"},
		"out of the second rack":      {to: ids{3, 4, 1}, seen: ids{3, 2, 1}, want: "POLICY_VIOLATION"},
		"out of an unlisted rack":     {to: ids{3, 2, 4}, seen: ids{3, 2, 1}},
		"to a single replica":         {to: ids{3}, seen: ids{3, 2, 1}},
		"out by Kafka's tools":        {to: ids{4, 1}},
		"out in a drain":              {to: ids{2, 4, 1}, seen: ids{3, 2, 1}, drained: true},
		"out without the balancer":    {to: ids{4, 1}, seen: ids{3, 2, 1}, manual: true},
		"out, and no space to return": {to: ids{2, 4, 1}, seen: ids{3, 2, 1}, free: 25},
	} {
		m := rackedMachine(t, feature.Level10)
		m.do(t, CreateTopics{Topics: []NewTopic{{Name: "t", Partitions: 1, Replication: 3}}})
		reassign := func(to, seen ids) error {
			cmd := AlterPartitionReassignments{Partitions: []ReassignPartition{{Topic: "t", Replicas: to, IfReplicas: seen}}}
			return m.do(t, cmd).(PartitionsReassigned).Partitions[0].Err
		}

		checkErr(t, name, reassign(ids{3, 2, 1}, nil), "")
		m.drain(t, 3, c.drained)
		balancer := AlterOp{Name: "sluice.balancer.enable", Value: new(fmt.Sprint(!c.manual))}
		m.do(t, AlterConfigs{Resources: []AlterResource{{Type: ResourceBroker, Ops: []AlterOp{balancer}}}})
		m.env.Disks = map[kafkaproto.NodeID]placement.Disk{1: {Total: 100, Free: 90}, 3: {Total: 100, Free: cmp.Or(c.free, 90)}}
		checkErr(t, name, reassign(c.to, c.seen), c.want)
	}
}
