package meta

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func creationError(t *testing.T, m *machine, name string) error {
	return m.do(t, CreateTopics{Topics: []NewTopic{{Name: name, Partitions: 2, Replication: 3}}}).(CreateTopicsResult).Topics[0].Err
}

// topicRestoreSteps returns the three steps that restore a deleted topic under the name new.orders.
func topicRestoreSteps(t *testing.T, m *machine) (steps []ChangeTopicRestore) {
	m.do(t, CreateTopics{Topics: []NewTopic{{Name: "orders", Partitions: 2, Replication: 3}}, User: "User:ada", UserLimit: 1 << 20})
	records, err := m.image.TopicRecords([]string{"orders"}, nil)
	checkErr(t, "records", err, "")
	next := TopicRestore{ID: kafkaproto.TopicID{1, 2, 3}, Source: m.image.Topic("orders").ID}
	next.Name, next.Origins, next.Seeds = "new.orders", []string{"orders"}, make([]Seed, 2)
	checkErr(t, "delete", deletionError(t, m, TopicRef{Name: "orders"}), "")

	for _, stage := range topicRestoreStages {
		next.Version++
		next.Stage = stage
		steps = append(steps, ChangeTopicRestore{Next: next})
	}
	steps[1].Records = records
	return steps
}

func TestTopicRestoreNeedsLevel12(t *testing.T) {
	m := backupMachine(t, 1, 2, 3)
	m.do(t, setLevel(int16(feature.Level11), FeatureUpgrade))
	m.rejects(t, topicRestoreSteps(t, m)[0], kerr.UnsupportedVersion)
	checkErr(t, "delay", m.setOn(t, ResourceBroker, "", config.DeleteDelayKey, "3600000"), "INVALID_CONFIG")
}

func TestTopicRestoreTakesItsStepsOnce(t *testing.T) {
	m := backupMachine(t, 1, 2, 3)
	m.do(t, setLevel(int16(feature.Level12), FeatureUpgrade))
	steps := topicRestoreSteps(t, m)
	source := steps[0].Next.Source

	m.rejects(t, steps[1], kerr.InvalidUpdateVersion)
	m.do(t, steps[0])
	m.rejects(t, steps[0], kerr.TopicAlreadyExists)
	m.rejects(t, steps[2], kerr.InvalidUpdateVersion)
	checkErr(t, "a colliding name", creationError(t, m, "new_orders"), "TOPIC_ALREADY_EXISTS")

	m.do(t, steps[1])
	m.rejects(t, steps[1], kerr.InvalidUpdateVersion)
	topic := m.image.Topic("new.orders")
	if !m.image.Seeding(topic) || m.image.RestoreUsing(source) == nil || len(topic.Partitions[1].Replicas) != 3 {
		t.Errorf("the topic is %+v, and the restores are %+v", topic, m.image.RunningTopicRestores())
	}
	if topic.user != "" {
		t.Errorf("the copy is charged to %s", topic.user)
	}

	grow := CreatePartitions{Topics: []GrowTopic{{Name: topic.Name, Count: 3}}}
	move := AlterPartitionReassignments{Partitions: []ReassignPartition{{Topic: topic.Name, Replicas: []kafkaproto.NodeID{1}}}}
	view := NewTopic{Name: "view", Partitions: -1, Replication: -1}
	view.Config = []ConfigValue{{config.ViewSource, &topic.Name}, {config.ViewFilter, new("key = 'a'")}}
	for what, err := range map[string]error{
		"a deletion":     deletionError(t, m, TopicRef{Name: topic.Name}),
		"a setting":      m.setOn(t, ResourceTopic, topic.Name, config.CleanupSuspendedKey, "false"),
		"a partition":    m.do(t, grow).(CreatePartitionsResult).Topics[0].Err,
		"a reassignment": m.do(t, move).(PartitionsReassigned).Partitions[0].Err,
		"a view":         m.do(t, CreateTopics{Topics: []NewTopic{view}}).(CreateTopicsResult).Topics[0].Err,
	} {
		checkErr(t, what, err, "POLICY_VIOLATION")
	}

	m.do(t, steps[2])
	m.rejects(t, ChangeTopicRestore{Next: steps[2].Next, Cancel: true}, kerr.InvalidUpdateVersion)
	m.do(t, AlterConfigs{Replace: true, Resources: []AlterResource{{Type: ResourceTopic, Name: topic.Name}}})
	if m.image.Seeding(topic) || m.image.RestoreUsing(source) != nil || m.image.Topic(topic.Name).Config[config.CleanupSuspendedKey] != "true" {
		t.Errorf("the topic is %+v, and the restores are %+v", m.image.Topic(topic.Name), m.image.RunningTopicRestores())
	}

	records, _ := m.image.BackupRecords()
	backup, err := Load(records)
	if err != nil || !slices.Equal(backup.TopicRestore(topic.Name).Origins, []string{"orders"}) {
		t.Errorf("the backup lacks the topic's origin: %v", err)
	}
	checkErr(t, "delete", deletionError(t, m, TopicRef{Name: topic.Name}), "")
	if r := m.image.TopicRestore(topic.Name); r != nil {
		t.Errorf("the restore outlives its topic: %+v", r)
	}
}

func TestOnlyFalseEndsTheSuspension(t *testing.T) {
	const key = config.CleanupSuspendedKey
	m := backupMachine(t, 1, 2, 3)
	m.do(t, setLevel(int16(feature.Level12), FeatureUpgrade))
	checkErr(t, "create", creationError(t, m, "orders"), "")

	for _, c := range []struct {
		replace    bool
		op         AlterOp
		err, value string
	}{
		{op: AlterOp{Name: key, Op: OpDelete}, err: "POLICY_VIOLATION", value: "true"},
		{op: AlterOp{Name: "retention.ms", Value: new("5")}, replace: true, value: "true"},
		{op: AlterOp{Name: key, Value: new("FALSE")}},
		{op: AlterOp{Name: key, Value: new("false")}, replace: true},
	} {
		checkErr(t, "suspend", m.setOn(t, ResourceTopic, "orders", key, "true"), "")
		cmd := AlterConfigs{Replace: c.replace, Resources: []AlterResource{{Type: ResourceTopic, Name: "orders", Ops: []AlterOp{c.op}}}}
		checkErr(t, c.op.Name, m.do(t, cmd).(AlterConfigsResult).Resources[0].Err, c.err)
		if got := m.image.Topic("orders").Config[key]; got != c.value {
			t.Errorf("%+v: the setting is %q", c, got)
		}
	}
}

// The lifting of a protection must be the only change of its request.
func TestTopicCreatedUnsuspendedCanLoseItsProtection(t *testing.T) {
	m := backupMachine(t, 1, 2, 3)
	m.do(t, setLevel(int16(feature.Level12), FeatureUpgrade))
	topic := NewTopic{Name: "orders", Partitions: 1, Replication: 1}
	topic.Config = []ConfigValue{{config.CleanupSuspendedKey, new("false")}, {config.ProtectionKey, new("true")}}
	checkErr(t, "create", m.do(t, CreateTopics{Topics: []NewTopic{topic}}).(CreateTopicsResult).Topics[0].Err, "")

	checkErr(t, "lift", m.setOn(t, ResourceTopic, "orders", config.ProtectionKey, "false"), "")
}

func TestCancelledTopicRestoreIsPurged(t *testing.T) {
	for taken := 1; taken <= 2; taken++ {
		m := backupMachine(t, 1, 2, 3)
		m.do(t, setLevel(int16(feature.Level12), FeatureUpgrade))
		m.do(t, ChangeRemote{Token: "a"})
		m.do(t, ChangeRemote{Token: "b", Seen: "a"})
		steps := topicRestoreSteps(t, m)
		for _, step := range steps[:taken] {
			m.do(t, step)
		}

		next := steps[0].Next
		m.do(t, ChangeTopicRestore{Next: next, Cancel: true})
		m.rejects(t, steps[taken], kerr.InvalidUpdateVersion)
		purged := slices.ContainsFunc(slices.Collect(m.image.Purges()), func(p Purge) bool { return p.Topic == next.ID })
		if !purged || m.image.RestoreUsing(next.Source) != nil {
			t.Errorf("after %s: purged is %t, and the restores are %+v", topicRestoreStages[taken-1], purged, m.image.RunningTopicRestores())
		}
		checkErr(t, "the name", creationError(t, m, next.Name), "")
	}
}

func TestHoldKeepsObjectsUntilTheRestoreStarts(t *testing.T) {
	m := backupMachine(t, 1, 2, 3)
	m.do(t, setLevel(int16(feature.Level12), FeatureUpgrade))
	start := topicRestoreSteps(t, m)[0]
	other := kafkaproto.TopicID{9}
	hold := ChangeTopicRestore{Next: start.Next, Hold: true}

	m.do(t, hold)
	expiry := ChangeTopicRestore{Next: start.Next, Hold: true, Cancel: true}
	expiry.Next.Version = m.image.RestoreHolds()[start.Next.Name]
	m.do(t, hold)
	m.do(t, expiry)
	if !m.image.KeptForRestore(start.Next.Source) || !m.image.KeptForRestore(other) {
		t.Errorf("after the expiry of its earlier version, the holds are %v", m.image.RestoreHolds())
	}

	m.do(t, start)
	if !m.image.KeptForRestore(start.Next.Source) || m.image.KeptForRestore(other) {
		t.Errorf("after the start, the holds are %v", m.image.RestoreHolds())
	}
}
