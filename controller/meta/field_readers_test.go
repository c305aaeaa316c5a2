package meta

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

func fieldMachine(t *testing.T, level feature.Level) (*machine, func(err error, want string)) {
	m := aclMachine(t, level)
	m.do(t, RegisterBroker{ID: 1, Directory: "one", Features: featureRanges(level)})
	return m, func(err error, want string) {
		t.Helper()
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func (m *machine) createView(t *testing.T, name, filter string) error {
	return m.createWith(t, name, ConfigValue{config.ViewSource, new("t")}, ConfigValue{config.ViewFilter, &filter})
}

func TestFieldsNeedLevel6(t *testing.T) {
	m, expect := fieldMachine(t, feature.Level5)
	expect(m.createWith(t, "t"), "")
	expect(m.createView(t, "v", "field('$.a') = 1"), "cluster upgrade")
	expect(m.setOn(t, ResourceGroup, "g", "share.filter", "key_field('$') = 1"), "cluster upgrade")
	expect(m.setOn(t, ResourceTopic, "t", config.ValueValidationKey, "true"), "cluster upgrade")
	m.do(t, SyncMirror{Mirror: "m", Version: m.do(t, ChangeMirror{Mirror: Mirror{Name: "m", State: mirrors.Active}}).(MirrorChanged).Version,
		Topic: "copy", Partitions: 1})
	expect(m.setOn(t, ResourceTopic, "copy", "index.keys", "key,field:$.a"), "cluster upgrade")
}

func TestFieldReadersKeepValidationOn(t *testing.T) {
	m, expect := fieldMachine(t, feature.Level6)
	set := func(key, value string) error { return m.setOn(t, ResourceTopic, "t", key, value) }
	expect(m.createWith(t, "t", ConfigValue{"index.keys", new("field:$.a")}), config.ValueValidationKey)
	expect(m.createWith(t, "t"), "")
	expect(set("schema.validation.payload", "true"), "requires")
	expect(m.createView(t, "v", "field('$.a') = 1"), config.ValueValidationKey)
	expect(set(config.ValueValidationKey, "TRUE"), "")
	expect(m.createView(t, "v", "field('$.a') = 1"), "")
	expect(set(config.ValueValidationKey, "false"), "view v")
	expect(set("index.keys", "field:a"), "begins with $")
	expect(set("index.keys", "key_field:$.a"), config.KeyValidationKey)
	expect(set(config.KeyValidationKey, "true"), "")
	expect(set("index.keys", "key_field:$.a"), "")
	expect(set(config.KeyValidationKey, "false"), "index.keys")
	m.do(t, DeleteTopics{Topics: []TopicRef{{Name: "v"}}})
	expect(set(config.ValueValidationKey, "false"), "")
}

func TestPromotionNeedsNoValidation(t *testing.T) {
	m, expect := fieldMachine(t, feature.Level6)
	version := m.do(t, ChangeMirror{Mirror: Mirror{Name: "m", State: mirrors.Active}}).(MirrorChanged).Version
	m.do(t, SyncMirror{Mirror: "m", Version: version, Topic: "t", Partitions: 1, Config: map[string]string{"index.keys": "field:$.a"}})
	expect(m.createView(t, "v", "field('$.a') = 1"), "")
	c := ChangeMirror{Mirror: *m.image.Mirror("m")}
	c.Mirror.State = mirrors.Promoted
	m.do(t, c)
	if got := m.image.MissingValidation("t"); len(got) != 1 || got[0] != config.ValueValidationKey {
		t.Errorf("the missing settings are %q", got)
	}
	set := func(key, value string) error { return m.setOn(t, ResourceTopic, "t", key, value) }
	expect(set("min.insync.replicas", "1"), "")
	expect(set("index.keys", "key_field:$.a"), config.KeyValidationKey)
	expect(m.createView(t, "w", "field('$.a') = 2"), config.ValueValidationKey)
	expect(set(config.ValueValidationKey, "true"), "")
	expect(set(config.ValueValidationKey, "false"), "index.keys")
}

func TestReadsFieldsCountsGroupFilters(t *testing.T) {
	m, expect := fieldMachine(t, feature.Level6)
	expect(m.createWith(t, "t"), "")
	expect(m.setOn(t, ResourceGroup, "a", "share.filter", "header('field') = 1"), "")
	expect(m.setOn(t, ResourceGroup, "b", "share.filter", "key_field('$') = 1"), "")
	if inKey, inValue := m.image.ReadsFields("t"); !inKey || inValue {
		t.Errorf("keys are read: %v, values are read: %v", inKey, inValue)
	}
}
