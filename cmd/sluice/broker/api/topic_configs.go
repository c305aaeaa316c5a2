package api

import (
	"slices"

	"github.com/sluicelog/sluice/controller/config"
)

// inheritedByViews are the settings of a source topic that determine which records its views have.
var inheritedByViews = []string{
	"cleanup.policy", "delete.retention.ms", "max.compaction.lag.ms", "max.message.bytes", "min.compaction.lag.ms",
	"retention.bytes", "retention.ms",
}

// topicConfigEntries describes a topic's settings so that a tool can copy them to any Kafka cluster.
//
// MirrorMaker 2 copies every entry that is writable and comes from a dynamic source. Sluice's own settings are therefore
// marked read-only, although they can be altered. Their effect on retention is reported under Kafka's names as a
// dynamic default, so that the copy keeps its records at least as long and no tool takes the value for an override.
func (b *Broker) topicConfigEntries(overrides map[string]string, names ...string) []config.Entry {
	stored := overrides // the overrides of the topic that holds the records
	if source := b.Controller.Image().Topic(overrides[config.ViewSource]); source != nil {
		stored = source.Config
	}
	entries := b.Config.Layers().DescribeTopicKeys(overrides, names)
	for i := range entries {
		e := &entries[i]
		if key, known := config.TopicKey(e.Name); known && key.Ours {
			e.ReadOnly = true
		}
		if value, implied := impliedSetting(e.Name, stored); implied && e.Source != config.SourceTopic {
			hidden := e.Synonyms // They apply again when acked retention ends.
			if len(hidden) == 0 {
				hidden = []config.Synonym{{Name: e.Name, Value: e.Value, Source: e.Source}}
			}
			e.Value, e.Source = &value, config.SourceDynamicDefault
			e.Synonyms = []config.Synonym{{Name: e.Name, Value: e.Value, Source: e.Source}}
			if overrides[config.ViewSource] == "" {
				e.Synonyms = append(e.Synonyms, hidden...)
			}
		}
	}
	return entries
}

func impliedSetting(name string, stored map[string]string) (string, bool) {
	if value, set := stored[name]; set {
		return value, slices.Contains(inheritedByViews, name)
	}
	return "-1", stored["retention.policy"] == "acked" && (name == "retention.ms" || name == "retention.bytes")
}
