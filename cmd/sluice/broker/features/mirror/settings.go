package mirror

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

const (
	retentionPolicy = "retention.policy"
	acked           = "acked"
	minInSync       = "min.insync.replicas"
	// timestampDifference is the limit in both directions before Kafka 3.6, and the default of the two limits until 4.0.
	timestampDifference = "message.timestamp.difference.max.ms"
)

var timestampLimits = []string{"message.timestamp.after.max.ms", "message.timestamp.before.max.ms"}

// dataSettings decide which records a topic accepts and keeps. They are copied even if the source topic only inherits
// them from its brokers, so that a local default cannot reject writes or delete data after the promotion.
var dataSettings = append([]string{
	"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms",
	"max.compaction.lag.ms", "max.message.bytes", "max.decompressed.message.bytes", "message.timestamp.type", "compression.type",
	"errors.deadletterqueue.group.enable",
}, timestampLimits...)

// obsoleteSettings existed until Kafka 4.0. The first two have no effect with message format 2.
var obsoleteSettings = []string{"message.format.version", "message.downconversion.enable", timestampDifference}

// localDefaults returns the settings of a topic without overrides.
func localDefaults(r *config.Resolver) map[string]string {
	defaults := make(map[string]string)
	for _, e := range r.DescribeTopic(nil) {
		if e.Value != nil {
			defaults[e.Name] = *e.Value
		}
	}
	return defaults
}

// describedSettings is the settings of a source topic, by name.
type describedSettings map[string]kmsg.DescribeConfigsResponseResourceConfig

// translate returns the settings that have a value, with those of older Kafka releases in today's terms.
func translate(described []kmsg.DescribeConfigsResponseResourceConfig) describedSettings {
	all := make(describedSettings)
	for _, c := range described {
		if c.Value != nil {
			all[c.Name] = c
		}
	}
	for _, name := range timestampLimits {
		limit, has := all[name]
		if difference, old := all[timestampDifference]; old && (!has || *limit.Value == strconv.FormatInt(math.MaxInt64, 10)) {
			all[name] = difference
		}
	}
	maps.DeleteFunc(all, func(name string, _ kmsg.DescribeConfigsResponseResourceConfig) bool {
		return slices.Contains(obsoleteSettings, name)
	})
	return all
}

// follows reports whether an inherited setting is copied if the local default differs.
func (all describedSettings) follows(name, localDefault string) bool {
	key, known := config.TopicKey(name)
	switch name {
	case "retention.ms", "retention.bytes": // acked retention ignores them as defaults, but not as overrides
		policy, has := all[retentionPolicy]
		return !has || *policy.Value != acked
	case minInSync: // a stricter local default stays
		source, _ := strconv.Atoi(*all[name].Value)
		local, _ := strconv.Atoi(localDefault)
		return source > local
	}
	return slices.Contains(dataSettings, name) || known && key.Ours
}

// overridesFor returns the overrides that give a local topic the source's settings, and the names of the source's
// overrides that are unknown or invalid here.
func overridesFor(described []kmsg.DescribeConfigsResponseResourceConfig, defaults map[string]string, level feature.Level) (overrides map[string]string, unsupported []string) {
	overrides = make(map[string]string)
	all := translate(described)
	for name, c := range all {
		key, known := config.TopicKey(name)
		explicit := c.Source == kmsg.ConfigSourceDynamicTopicConfig
		if known && (key.Inert || isLocal(name)) || !explicit && !all.follows(name, defaults[name]) {
			continue
		}
		switch value, err := config.CanonicalTopic(name, *c.Value); {
		case err != nil:
			unsupported = append(unsupported, name)
		case !explicit && value == defaults[name]:
		case name == config.CleanupSuspendedKey && value == "false": // The controller does not store a change to false.
		case feature.Level(key.FeatureLevel) > level:
			unsupported = append(unsupported, fmt.Sprintf("%s (needs feature level %d)", name, key.FeatureLevel))
		default:
			overrides[name] = value
		}
	}
	if overrides[config.ViewSource] != "" {
		maps.DeleteFunc(overrides, func(name, _ string) bool { return name != config.ViewSource && name != config.ViewFilter })
		unsupported = nil
	}
	slices.Sort(unsupported)
	return overrides, unsupported
}

// isLocal reports whether a setting is never copied: this cluster has its own bucket and racks, and the source must not lift a
// protection here.
func isLocal(name string) bool {
	return config.IsTieringKey(name) || name == config.LeaderRacksKey || name == config.ProtectionKey
}

// droppedSettings describes the source's overrides that are left out on purpose, or returns "". It skips those whose value
// the local topic has anyway.
func droppedSettings(described []kmsg.DescribeConfigsResponseResourceConfig, defaults, own map[string]string) string {
	var dropped []string
	for name, c := range translate(described) {
		key, known := config.TopicKey(name)
		if !known || c.Source != kmsg.ConfigSourceDynamicTopicConfig || *c.Value == cmp.Or(own[name], defaults[name]) {
			continue
		}
		switch {
		case key.Inert:
			dropped = append(dropped, fmt.Sprintf("%s=%.40s (no effect in Sluice)", name, *c.Value))
		case isLocal(name):
			dropped = append(dropped, fmt.Sprintf("%s=%.40s (each cluster has its own)", name, *c.Value))
		}
	}
	slices.Sort(dropped)
	return strings.Join(dropped, ", ")
}

// inSync reports whether a topic has the wanted overrides and no other copied ones.
func inSync(have map[string]string, copied []string, want map[string]string) bool {
	return len(copied) == len(want) && !slices.ContainsFunc(copied, func(name string) bool {
		value, wanted := want[name]
		return !wanted || have[name] != value
	})
}
