package settings

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/config"
)

// KeyNames lists the keys that people set.
func KeyNames(keys []config.Key) []string {
	var names []string
	for _, k := range keys {
		if !k.Hidden || k.Ours || k.Name == "super.users" || k.Name == "allow.everyone.if.no.acl.found" {
			names = append(names, k.Name)
		}
	}
	return names
}

// CheckKey rejects a key that is most likely misspelt. A name that resembles no known one is left to the broker, which
// may be Apache Kafka's.
func (r Resource) CheckKey(name string) error {
	_, known := r.key(name)
	if known || r.kind == kmsg.ConfigResourceTypeGroupConfig { // The broker suggests the nearest key of a group.
		return nil
	}

	noun, keys := "topic", config.TopicKeys()
	if r.kind == kmsg.ConfigResourceTypeBroker {
		noun, keys = "broker", config.BrokerKeys()
	}
	if name == config.ReplicationPathKey { // Other topic settings pass, because earlier releases accepted them.
		return ops.Errorf(ops.Invalid, "%s has no cluster default: set it with sluice topic alter", name)
	}
	if hint := wording.Suggest(name, KeyNames(keys)); hint != "" {
		return ops.Errorf(ops.Invalid, "unknown %s setting %q%s", noun, name, hint)
	}
	return nil
}

// Parse checks the key of a setting that a user has typed, and returns the value that Kafka's API takes.
func (r Resource) Parse(name, value string) (string, error) {
	if err := r.CheckKey(name); err != nil {
		return "", err
	}
	return r.WithoutUnit(name, value)
}

// Setters returns the changes that set values, sorted by name.
func Setters(values map[string]string) []kadm.AlterConfig {
	var changes []kadm.AlterConfig
	for _, name := range slices.Sorted(maps.Keys(values)) {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: new(values[name])})
	}
	return changes
}
