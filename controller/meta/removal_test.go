package meta

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/removal"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

const week = 7 * 24 * time.Hour

func confirmed(r AlterResource) AlterResource {
	for i := range r.Ops {
		if r.Ops[i].Op == OpDelete {
			r.Ops[i].Value = new(removal.Confirmed)
		}
	}
	return r
}

func replaceError(t tb, m *machine, r AlterResource) error {
	return m.do(t, AlterConfigs{Resources: []AlterResource{r}, Replace: true}).(AlterConfigsResult).Resources[0].Err
}

// inForce returns the settings of the topic t on a broker that has loaded a snapshot.
func inForce(t *testing.T, m *machine, broker kafkaproto.NodeID) *config.Topic {
	t.Helper()
	img, err := Load(m.image.Snapshot())
	if err != nil {
		t.Fatal(err)
	}

	r := config.NewResolver(m.env.Static)
	r.SetDynamic(img.BrokerConfig(""), img.BrokerConfig(nodeName(broker)), img.RemovedDefaults(broker))
	return img.Topic("t").Settings(r)
}

func wantAge(t *testing.T, m *machine, what string, broker kafkaproto.NodeID, want time.Duration) {
	t.Helper()
	if got := inForce(t, m, broker).RetentionAge; got != want {
		t.Errorf("%s: broker %d has a retention of %v, want %v", what, broker, got, want)
	}
}

func TestRemovalDeletesNothingUntilItIsComplete(t *testing.T) {
	const acked = "retention.policy=acked retention.acked.groups=a"
	for _, c := range []struct {
		defaults, has, keeps string
		delayed              bool
	}{
		{has: "retention.ms=-1", keeps: "max.message.bytes=2000000", delayed: true},
		{has: "cleanup.policy=compact", delayed: true},
		{has: "cleanup.policy=compact", keeps: "retention.ms=1000", delayed: true},
		{has: "cleanup.policy=compact delete.retention.ms=999999999", keeps: "cleanup.policy=compact", delayed: true},
		{has: "cleanup.policy=compact min.compaction.lag.ms=5", keeps: "cleanup.policy=compact", delayed: true},
		{has: acked, delayed: true},
		{has: acked + " retention.acked.delay.ms=5", keeps: acked, delayed: true},
		{defaults: "log.retention.bytes=5", has: "retention.bytes=-1", delayed: true},
		{defaults: "log.cleanup.policy=compact", has: "cleanup.policy=delete", delayed: true},
		{has: "retention.ms=1000 retention.bytes=5"},
		{has: "segment.ms=1000"},
		{has: "retention.ms=-1", keeps: "retention.ms=1000"},
		{has: acked, keeps: "retention.policy=limits"},
	} {
		what := fmt.Sprintf("%+v", c)
		m := protectingMachine(t, feature.Level14, nil, c.has)
		checkErr(t, what, lastError(t, m, onBroker("", c.defaults)), "")
		before := inForce(t, m, 1)

		checkErr(t, what, replaceError(t, m, onTopic(c.keeps)), "")
		m.do(t, CreatePartitions{Topics: []GrowTopic{{Name: "t", Count: 2}}})
		during := *inForce(t, m, 1)
		if during.DeletionDelayed != c.delayed {
			t.Errorf("%s: delayed is %t", what, during.DeletionDelayed)
		}
		during.Compact = during.Compact && !during.StoreConfig(kafkaproto.PartitionID{}).CompactionSuspended
		if name := before.DeletesMore(&during); c.delayed && name != "" {
			t.Errorf("%s: %s deletes more at once", what, name)
		}

		m.do(t, AlterConfigs{Complete: m.image.Removals()})
		after := inForce(t, m, 1)
		if after.DeletionDelayed || len(m.image.Removals()) > 0 || (c.delayed && before.DeletesMore(after) == "") {
			t.Errorf("%s: the delay has not ended: %+v", what, after)
		}
	}
}

func TestDelayKeepsTheOtherLimits(t *testing.T) {
	m := protectingMachine(t, feature.Level14, nil, "retention.ms=-1 retention.bytes=5 cleanup.policy=compact,delete")
	checkErr(t, "removal", lastError(t, m, onTopic("retention.ms cleanup.policy")), "")
	if s := inForce(t, m, 1); s.RetentionAge != -1 || s.RetentionBytes != 5 || s.Compact {
		t.Errorf("got %+v", s)
	}
}

func TestExplicitChangesActAtOnce(t *testing.T) {
	m := protectingMachine(t, feature.Level14, nil, "retention.ms=-1")
	checkErr(t, "removal", lastError(t, m, onTopic("retention.ms")), "")
	checkErr(t, "another setting", lastError(t, m, onTopic("segment.ms=1000")), "")
	checkErr(t, "a confirmed repetition", lastError(t, m, confirmed(onTopic("retention.ms"))), "")
	wantAge(t, m, "removed", 1, -1)

	checkErr(t, "a value", lastError(t, m, onTopic("retention.ms=1000")), "")
	wantAge(t, m, "a value", 1, time.Second)

	checkErr(t, "no limit", lastError(t, m, onTopic("retention.ms=-1")), "")
	checkErr(t, "confirmed", lastError(t, m, confirmed(onTopic("retention.ms"))), "")
	wantAge(t, m, "confirmed", 1, week)
}

func TestProtectionCoversWhatARemovalStillKeeps(t *testing.T) {
	m := protectingMachine(t, feature.Level14, nil, "retention.ms=-1")
	checkErr(t, "removal", lastError(t, m, onTopic("retention.ms")), "")
	checkErr(t, "protection", lastError(t, m, onTopic(config.ProtectionKey+"=true")), "")

	checkErr(t, "more than the default", lastError(t, m, onTopic(fmt.Sprint("retention.ms=", 2*week.Milliseconds()))), "POLICY_VIOLATION")
	checkErr(t, "another setting", lastError(t, m, onTopic("segment.ms=1000")), "")
	checkErr(t, "the old value", lastError(t, m, onTopic("retention.ms=-1")), "")
}

func TestProtectionCoversWhatARemovedDefaultStillKeeps(t *testing.T) {
	m := protectingMachine(t, feature.Level14, nil, "")
	checkErr(t, "default", lastError(t, m, onBroker("", "log.retention.ms=-1")), "")
	checkErr(t, "removal", lastError(t, m, onBroker("", "log.retention.ms")), "")
	checkErr(t, "protection", lastError(t, m, onTopic(config.ProtectionKey+"=true")), "")

	checkErr(t, "the topic's value", lastError(t, m, onTopic(fmt.Sprint("retention.ms=", week.Milliseconds()))), "POLICY_VIOLATION")
	checkErr(t, "a default", lastError(t, m, onBroker("", fmt.Sprint("log.retention.ms=", week.Milliseconds()))), "POLICY_VIOLATION")
	checkErr(t, "the old default", lastError(t, m, onBroker("", "log.retention.ms=-1")), "")
}

func TestProtectionCoversADelayedCompaction(t *testing.T) {
	m := protectingMachine(t, feature.Level14, map[string]string{"log.cleanup.policy": "compact"}, "cleanup.policy=delete retention.ms=-1")
	checkErr(t, "removal", lastError(t, m, onTopic("cleanup.policy")), "")
	checkErr(t, "protection", lastError(t, m, onTopic(config.ProtectionKey+"=true")), "")

	checkErr(t, "compaction", lastError(t, m, onTopic("cleanup.policy=compact")), "POLICY_VIOLATION")
	checkErr(t, "another setting", lastError(t, m, onTopic("segment.ms=1000")), "")
	checkErr(t, "the old value", lastError(t, m, onTopic("cleanup.policy=delete")), "")
}

func TestRemovedDeleteDelayKeepsObjects(t *testing.T) {
	const usual = 15 * time.Minute
	m := protectingMachine(t, feature.Level14, nil, "")
	step := func(change AlterResource, want time.Duration) {
		t.Helper()
		checkErr(t, "change", lastError(t, m, change), "")
		r := config.NewResolver(m.env.Static)
		r.SetDynamic(m.image.BrokerConfig(""), nil, m.image.RemovedDefaults(1))
		if got := r.Broker().Remote.DeleteDelay; got != want {
			t.Errorf("the delay is %v, want %v", got, want)
		}
	}

	step(onBroker("", config.DeleteDelayKey+"=3600000"), time.Hour)
	step(confirmed(onBroker("", config.DeleteDelayKey)), usual)
	step(onBroker("", config.DeleteDelayKey+"=3600000"), time.Hour)
	step(onBroker("", config.DeleteDelayKey), time.Hour)
	step(onBroker("", config.DeleteDelayKey+"=600000"), 10*time.Minute)
	step(onBroker("", config.DeleteDelayKey), usual)

	step(onBroker("", config.DeleteDelayKey+"=3600000"), time.Hour)
	step(onBroker("", config.DeleteDelayKey), time.Hour)
	m.do(t, AlterConfigs{Complete: m.image.Removals()})
	step(onBroker("", "max.connections=9"), usual)
}

func TestRemovedDefaultsKeepRecords(t *testing.T) {
	m := protectingMachine(t, feature.Level14, nil, "")
	checkErr(t, "defaults", lastError(t, m, onBroker("", "log.retention.ms=1209600000"), onBroker("2", "log.retention.ms=-1")), "")
	checkErr(t, "cluster", replaceError(t, m, onBroker("", "max.connections=9")), "")
	checkErr(t, "broker", lastError(t, m, onBroker("2", "log.retention.ms")), "")
	wantAge(t, m, "removed", 1, 2*week)
	wantAge(t, m, "removed", 2, -1)

	checkErr(t, "the topic's own", lastError(t, m, onTopic("retention.ms=1000")), "")
	wantAge(t, m, "the topic's own", 2, time.Second)

	checkErr(t, "inherit", lastError(t, m, confirmed(onTopic("retention.ms"))), "")
	m.do(t, AlterConfigs{Complete: m.image.Removals()})
	wantAge(t, m, "completed", 2, week)
}

func TestLaterRemovalBeginsTheDelayAgain(t *testing.T) {
	m := protectingMachine(t, feature.Level14, nil, "retention.ms=-1 retention.bytes=-1")
	checkErr(t, "first", lastError(t, m, onTopic("retention.ms")), "")
	first := m.image.Removals()

	m.env.NowMs++
	checkErr(t, "second", lastError(t, m, onTopic("retention.bytes")), "")
	m.do(t, AlterConfigs{Complete: first})
	wantAge(t, m, "after the first delay", 1, -1)
}

func TestRemovalIsNotStoredBelowLevel14(t *testing.T) {
	m := protectingMachine(t, feature.Level13, nil, "retention.ms=-1")
	checkErr(t, "removal", lastError(t, m, onTopic("retention.ms")), "")
	wantAge(t, m, "level 13", 1, week)
}

func TestRemovalDoesNotDismantleAQueue(t *testing.T) {
	const (
		retention = "retention.policy retention.acked.groups"
		accepts   = config.AcceptsDeadLettersKey
	)
	on := func(kind ResourceType, name, words string) AlterResource {
		return AlterResource{Type: kind, Name: name, Ops: opsOf(words)}
	}
	queue := func(level feature.Level) *machine {
		m := protectingMachine(t, level, map[string]string{config.RemoteURLKey: "file:///bucket"}, "retention.policy=acked retention.acked.groups=t")
		createWith(t, m, "dlq.t", accepts+"=true retention.policy=acked retention.acked.groups=redrive")
		createWith(t, m, "dlq.unused", accepts+"=true retention.policy=acked retention.acked.groups=redrive")
		createWith(t, m, "tiered", "remote.storage.enable=true remote.log.delete.on.disable=true")
		createWith(t, m, "state", "remote.storage.enable=true cleanup.policy=compact segment.ms=1000")
		for _, group := range []string{"t", "plain"} {
			settings := config.DeadLetterTopicKey + "=dlq.t " + config.DeadLetterCopyKey + "=true share.delivery.count.limit=3"
			checkErr(t, "group", lastError(t, m, on(ResourceGroup, group, settings)), "")
		}
		return m
	}

	for _, level := range []feature.Level{feature.Level13, feature.Level14} {
		for _, c := range []struct {
			kind                  ResourceType
			name, change, declare string
		}{
			{ResourceTopic, "t", retention, "retention.acked.groups=t, retention.policy=acked"},
			{ResourceTopic, "dlq.t", retention, "retention.policy=acked"},
			{ResourceTopic, "dlq.t", accepts, accepts + "=true"},
			{ResourceTopic, "tiered", config.RemoteEnableKey, config.RemoteEnableKey + "=true"},
			{ResourceTopic, "state", "cleanup.policy", "cleanup.policy=compact"},
			{ResourceGroup, "t", config.DeadLetterTopicKey, config.DeadLetterTopicKey + "=dlq.t"},
			{ResourceGroup, "t", config.DeadLetterCopyKey, config.DeadLetterCopyKey + "=true"},

			{ResourceTopic, "t", "retention.policy=limits retention.acked.groups", ""},
			{ResourceTopic, "dlq.t", accepts + "=false", ""},
			{ResourceTopic, "state", "segment.ms", ""},
			{ResourceTopic, "dlq.unused", retention + " " + accepts, ""},
			{ResourceGroup, "t", config.DeadLetterTopicKey + "=", ""},
			{ResourceGroup, "t", "share.delivery.count.limit", ""},
			{ResourceGroup, "plain", config.DeadLetterTopicKey, ""},
		} {
			what := fmt.Sprintf("level %d, %+v", level, c)
			m := queue(level)
			err := lastError(t, m, on(c.kind, c.name, c.change))
			if c.declare == "" {
				checkErr(t, what, err, "")
				continue
			}

			checkErr(t, what, err, "POLICY_VIOLATION")
			if err != nil && !strings.Contains(*kafkaproto.Message(err), c.declare) {
				t.Errorf("%s: %v", what, err)
			}
			checkErr(t, what+", confirmed", lastError(t, m, confirmed(on(c.kind, c.name, c.change))), "")
		}

		m := queue(level)
		checkErr(t, "omitted on the topic", replaceError(t, m, onTopic("segment.ms=1000")), "POLICY_VIOLATION")
		checkErr(t, "omitted on the group", replaceError(t, m, on(ResourceGroup, "t", "")), "POLICY_VIOLATION")
		checkErr(t, "deletion", deletionError(t, m, TopicRef{Name: "t"}), "")
		checkErr(t, "after the queue's deletion", replaceError(t, m, on(ResourceGroup, "t", "")), "")

		mirrored := on(ResourceGroup, "t", config.DeadLetterTopicKey)
		mirrored.Mirrored = true
		checkErr(t, "by a mirror", lastError(t, queue(level), mirrored), "")
	}
}
