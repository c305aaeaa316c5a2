package meta

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
)

func remoteMachine(t *testing.T, level int16) *machine {
	m := newMachine(t, map[string]string{config.RemoteURLKey: "file:///bucket"})
	m.do(t, RegisterBroker{ID: 1, Directory: "dir1", Features: featureRanges(6)})
	m.do(t, setLevel(level, FeatureUpgrade))
	return m
}

func (m *machine) createFrom(t *testing.T, name, settings string) error {
	topic := NewTopic{Name: name, Partitions: -1, Replication: -1}
	for pair := range strings.FieldsSeq(settings) {
		key, value, _ := strings.Cut(pair, "=")
		topic.Config = append(topic.Config, ConfigValue{key, &value})
	}
	return m.do(t, CreateTopics{Topics: []NewTopic{topic}}).(CreateTopicsResult).Topics[0].Err
}

// alterWith sets each key=value, and deletes each bare key.
func (m *machine) alterWith(t *testing.T, kind ResourceType, name, settings string) error {
	r := AlterResource{Type: kind, Name: name}
	for pair := range strings.FieldsSeq(settings) {
		if key, value, set := strings.Cut(pair, "="); set {
			r.Ops = append(r.Ops, AlterOp{Name: key, Value: &value})
		} else {
			r.Ops = append(r.Ops, AlterOp{Name: key, Op: OpDelete})
		}
	}
	return m.do(t, AlterConfigs{Resources: []AlterResource{r}}).(AlterConfigsResult).Resources[0].Err
}

func (m *machine) settingsOf(name string) *config.Topic {
	return config.NewLayers(m.env.Static, m.image.BrokerConfig(""), nil).Topic(m.image.Topic(name).Config)
}

// TestTieringValidation has the sentences of Kafka 4.4.0 with a directory tier, and the rules for compacted topics.
func TestTieringValidation(t *testing.T) {
	const on = "remote.storage.enable=true "
	const disable = "It is invalid to disable remote storage without deleting remote data. If you want to keep the remote data and " +
		"turn to read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. If you want to disable remote " +
		"storage and delete all remote data, please set `remote.storage.enable=false,remote.log.delete.on.disable=true`."
	const compact = "A tiered topic cannot become compacted, because its older records may be only in object storage. " +
		"Turn remote.storage.enable off first, with cleanup.policy=delete."
	m := remoteMachine(t, 6)
	for n, c := range []struct{ create, alter, want string }{
		{"local.retention.ms=9 retention.ms=5", "segment.ms=1", ""},
		{"", on + "local.retention.ms=5 retention.ms=5", ""},
		{"", on + "local.retention.ms=-1 retention.ms=-1 cleanup.policy=", ""},
		{on, "local.retention.ms=9 retention.ms=5",
			"Invalid value 9 for configuration local.retention.ms: Value must not be more than retention.ms property value: 5"},
		{on, "local.retention.ms=-1",
			"Invalid value -1 for configuration local.retention.ms: Value must not be -1 as retention.ms value is set as 604800000."},
		{on, "local.retention.bytes=9 retention.bytes=5",
			"Invalid value 9 for configuration local.retention.bytes: Value must not be more than retention.bytes property value: 5"},
		{on, "local.retention.bytes=-1 retention.bytes=5",
			"Invalid value -1 for configuration local.retention.bytes: Value must not be -1 as retention.bytes value is set as 5."},
		{on + "local.retention.ms=5", "remote.log.copy.disable=true", "When `remote.log.copy.disable` is set to true, the " +
			"`local.retention.ms` and `retention.ms` must be set to the identical value because there will be no more logs copied " +
			"to the remote storage."},
		{on, "remote.log.copy.disable=true", ""},
		{on, "remote.storage.enable=false", disable},
		{on, "remote.storage.enable", disable},
		{on, "remote.storage.enable=false remote.log.delete.on.disable=true", ""},
		{on, "cleanup.policy=compact,delete", compact},
		{on, "cleanup.policy=compact remote.storage.enable=false remote.log.delete.on.disable=true", compact},
		{"cleanup.policy=compact", on, ""},
		{"cleanup.policy=compact local.retention.ms=5", on,
			"A compacted topic stays whole on local disks, so it cannot have local.retention.ms together with remote.storage.enable."},
	} {
		name := fmt.Sprint("t", n)
		checkErr(t, c.create, m.createFrom(t, name, c.create), "")
		if c.want != "" {
			c.want = "INVALID_CONFIG: " + c.want
		}
		checkErr(t, c.alter, m.alterWith(t, ResourceTopic, name, c.alter), c.want)
	}
	checkErr(t, "internal", m.createFrom(t, TransactionState, on), "INVALID_CONFIG")
	checkErr(t, "level 5", remoteMachine(t, 5).createFrom(t, "t", on), "INVALID_CONFIG")
}

// Dynamic settings: sluice.remote.storage.enable.default, log.local.retention.ms, log.local.retention.bytes.
func TestTieringDefaults(t *testing.T) {
	m := remoteMachine(t, 6)
	checkErr(t, "create", m.createFrom(t, "old", ""), "")
	checkErr(t, "defaults", m.alterWith(t, ResourceBroker, "",
		"sluice.remote.storage.enable.default=true log.local.retention.ms=9000 log.local.retention.bytes=70"), "")
	for name, settings := range map[string]string{
		"plain": "", "short": "retention.ms=5 retention.bytes=6", "off": "remote.storage.enable=false", TransactionState: "",
		"view": "view.source=old view.filter=key='a'", "table": "cleanup.policy=compact,delete",
		"inherit": "local.retention.ms=-2 local.retention.bytes=-2",
	} {
		checkErr(t, name, m.createFrom(t, name, settings), "")
	}
	checkErr(t, "other setting", m.alterWith(t, ResourceTopic, "short", "segment.ms=5"), "")
	checkErr(t, "compact by default", m.alterWith(t, ResourceBroker, "", "log.cleanup.policy=compact"), "")
	checkErr(t, "create", m.createFrom(t, "later", ""), "")
	checkErr(t, "inherit the policy", m.alterWith(t, ResourceTopic, "table", "cleanup.policy"), "")
	for name, want := range map[string]string{
		"old": "false true -1ns -1", "off": "false true -1ns -1", "view": "false true -1ns -1", TransactionState: "false true -1ns -1",
		"plain": "true false 9s 70", "short": "true false 5ms 6", "inherit": "true false 168h0m0s -1",
		"table": "true true -1ns -1", "later": "true true -1ns -1",
	} {
		s := m.settingsOf(name)
		if got := fmt.Sprint(s.Tiering.Enabled, s.Compact, s.Tiering.LocalRetentionAge, s.Tiering.LocalRetentionBytes); got != want {
			t.Errorf("%s: tiered, compacted and local retention are %s, want %s", name, got, want)
		}
	}
}

func TestOwnerTokensAndPurges(t *testing.T) {
	m := remoteMachine(t, 6)
	m.do(t, ChangeRemote{Token: "written"})
	for n := range 3 * maxOwnerTokens {
		m.do(t, ChangeRemote{Token: fmt.Sprint(n), Seen: "written"})
	}
	if o := m.image.RemoteOwner(); !o.Established || len(o.Tokens) != maxOwnerTokens || o.Tokens[0] != "written" {
		t.Errorf("after many failed writes: %+v", o)
	}
	checkErr(t, "create", m.createFrom(t, "t", "remote.storage.enable=true"), "")
	topic, version := m.image.Topic("t").ID, m.image.Version()
	m.do(t, DeleteTopics{Topics: []TopicRef{{Name: "t"}}})
	m.do(t, ChangeRemote{Purged: []kafkaproto.TopicID{topic}, TimeMs: 7})
	loaded, err := Load(m.image.Snapshot())
	if err != nil {
		t.Fatal(err)
	}
	if got := slices.Collect(loaded.Purges()); !slices.Equal(got, []Purge{{topic, version, 7}}) ||
		!reflect.DeepEqual(loaded.RemoteOwner(), m.image.RemoteOwner()) {
		t.Errorf("after a snapshot: %+v, %+v", got, loaded.RemoteOwner())
	}
	m.do(t, ChangeRemote{Finished: []kafkaproto.TopicID{topic}})
	if got := slices.Collect(m.image.Purges()); got != nil {
		t.Errorf("finished purges remain: %+v", got)
	}
}
