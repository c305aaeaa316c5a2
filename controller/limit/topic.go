package limit

import (
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
)

const (
	endless = "-1"
	// ClosedMaxBytes is the max.message.bytes with which the deletion of a queue closes its topic. Every limit allows it.
	ClosedMaxBytes = "1"
)

// Topic is what limits judge of a topic.
type Topic struct {
	Name       string
	Partitions int
	// Replicas is the lowest number that a partition has.
	Replicas int
	// Config holds the topic's own settings.
	Config map[string]string
}

func isRetention(key string) bool {
	key = strings.TrimPrefix(key, "local.")
	return key == "retention.ms" || key == "retention.bytes"
}

// value returns the value that is in force. It does not apply if it is the retention of a topic that is only compacted.
func (t Topic) value(defaults *config.Layers, key string) (value string, applies bool) {
	if key == ReplicasKey {
		return strconv.Itoa(t.Replicas), true
	}
	text := func(name string) string {
		value, _ := defaults.TopicText(name, t.Config)
		return value
	}
	if !isRetention(key) {
		return text(key), key != "max.message.bytes" || text(key) != ClosedMaxBytes
	}

	total, isLocal := strings.CutPrefix(key, "local.")
	followsTotal := isLocal && (text(key) == "-2" || text(config.RemoteEnableKey) != "true")
	if followsTotal {
		return t.value(defaults, total)
	}

	_, own := t.Config[key]
	acked := text(config.RetentionPolicyKey) == "acked"
	switch policy := text("cleanup.policy"); {
	case !acked && policy == "compact":
		return "", false
	case acked && !own && !isLocal: // No default removes a record that is not acknowledged.
		return endless, true
	case !acked && policy == "", !isLocal && text(config.CleanupSuspendedKey) == "true":
		return endless, true
	}
	return text(key), true
}
