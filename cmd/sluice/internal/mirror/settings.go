package mirror

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
)

// dataSettings decide which records a topic accepts and keeps. They are copied even if the source topic only inherits
// them from its brokers, so that a local default cannot delete data after the promotion.
var dataSettings = []string{
	"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms",
	"max.compaction.lag.ms", "max.message.bytes", "message.timestamp.type", "compression.type",
}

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

// overridesFor returns the overrides that give a local topic the source's settings, and the names of the source's
// overrides that are unknown or invalid here.
func overridesFor(described []kmsg.DescribeConfigsResponseResourceConfig, defaults map[string]string) (overrides map[string]string, unsupported []string) {
	overrides = make(map[string]string)
	for _, c := range described {
		key, known := config.TopicKey(c.Name)
		if c.Value == nil || known && key.Inert {
			continue
		}
		explicit := c.Source == kmsg.ConfigSourceDynamicTopicConfig
		if !explicit && !slices.Contains(dataSettings, c.Name) && (!known || !key.Ours) {
			continue
		}
		if value, err := config.CanonicalTopic(c.Name, *c.Value); err != nil {
			unsupported = append(unsupported, c.Name)
		} else if explicit || value != defaults[c.Name] {
			overrides[c.Name] = value
		}
	}
	if overrides[config.ViewSource] != "" {
		maps.DeleteFunc(overrides, func(name, _ string) bool { return name != config.ViewSource && name != config.ViewFilter })
	}
	slices.Sort(unsupported)
	return overrides, unsupported
}

// inSync reports whether a topic has the wanted overrides and no other copied ones.
func inSync(have map[string]string, copied []string, want map[string]string) bool {
	return len(copied) == len(want) && !slices.ContainsFunc(copied, func(name string) bool {
		value, wanted := want[name]
		return !wanted || have[name] != value
	})
}
