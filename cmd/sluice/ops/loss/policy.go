package loss

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/removal"
)

// retentionKeys are the topic settings that decide which records are deleted.
var retentionKeys = []string{
	"cleanup.policy", "retention.ms", "retention.bytes", "min.compaction.lag.ms", "delete.retention.ms",
	config.RemoteEnableKey, config.RetentionPolicyKey, config.AckedGroupsKey, "retention.acked.delay.ms", config.CleanupSuspendedKey,
}

// isDefault reports whether a broker setting is the default of one of the retentionKeys.
func isDefault(name string) bool {
	return slices.ContainsFunc(retentionKeys, func(key string) bool {
		k, _ := config.TopicKey(key)
		return slices.ContainsFunc(k.Aliases, func(a config.Alias) bool { return a.Name == name })
	})
}

// stack holds the values from which one broker resolves the settings of one topic, strongest first.
type stack struct {
	topic, broker, cluster map[string]string
	static                 *config.Static
	// removed still keep records, unless their settings have a value.
	removed removal.Waiting
}

func (s stack) layers() *config.Layers { return config.NewLayers(s.static, s.cluster, s.broker) }

// inForce returns the settings that apply once no removal waits.
func (s stack) inForce() *config.Topic { return withSuspension(s.layers().Topic(s.topic)) }

// delayed returns the settings that apply until then.
func (s stack) delayed() *config.Topic {
	defaults := removal.Defaults{Cluster: s.removed.Cluster, Broker: s.removed.Broker}
	t := s.layers().WithRemoved(defaults).TopicInForce(s.topic, s.removed.Topic)
	t.Compact = t.Compacts()
	return withSuspension(t)
}

// risksOf returns the risks of a change to next. An explicit value also ends the delay of a removed one.
func (s stack) risksOf(next stack) []risk {
	return append(risks(s.inForce(), next.inForce()), risks(s.delayed(), next.delayed())...)
}

func withSuspension(t *config.Topic) *config.Topic {
	if t.CleanupSuspended {
		t.RetentionAge, t.RetentionBytes = -1, -1
		t.MinCompactionLag, t.AckedDelay = math.MaxInt64, math.MaxInt64
	}
	return t
}

func (s stack) alterTopic(ops []kadm.AlterConfig) stack {
	old, layers := s.topic, s.layers()
	s.topic = altered(old, ops, config.CanonicalTopic, func(name string) string {
		value, _ := layers.TopicText(name, old)
		return value
	})
	_ = layers.ChangeTiering(old, s.topic) // It may add the cleanup policy. The broker validates the change.
	return s
}

func (s stack) alterBroker(ops []kadm.AlterConfig, clusterWide bool) stack {
	values, layers := &s.broker, s.layers()
	if clusterWide {
		values, layers = &s.cluster, config.NewLayers(s.static, s.cluster, nil)
	}
	canonical := func(name, value string) (string, error) {
		all, err := config.CanonicalBroker(map[string]string{name: value}, clusterWide)
		return all[name], err
	}
	*values = altered(*values, ops, canonical, layers.BrokerText)
	return s
}

// altered returns the overrides after the operations. It leaves out invalid values, which the broker rejects.
func altered(old map[string]string, ops []kadm.AlterConfig, canonical func(name, value string) (string, error),
	inForce func(name string) string) map[string]string {
	next := make(map[string]string)
	maps.Copy(next, old)
	for _, op := range ops {
		if op.Op == kadm.DeleteConfig || op.Value == nil {
			delete(next, op.Name)
			continue
		}
		value := *op.Value
		if op.Op != kadm.SetConfig {
			given := items(value)
			list := slices.DeleteFunc(items(inForce(op.Name)), func(item string) bool { return slices.Contains(given, item) })
			if op.Op == kadm.AppendConfig {
				list = append(list, given...)
			}
			value = strings.Join(list, ",")
		}
		if value, err := canonical(op.Name, value); err == nil {
			next[op.Name] = value
		}
	}
	return next
}

func items(list string) (all []string) {
	for item := range strings.SplitSeq(list, ",") {
		if item = strings.TrimSpace(item); item != "" {
			all = append(all, item)
		}
	}
	return all
}

// cause is the mechanism by which new settings delete records that the old ones keep.
type cause int

const (
	compaction cause = iota
	compactionLag
	tombstones
	acknowledgement
	shorterDelay
	untiering
	size
	age
	skipping
	unknown
)

// risk is a cause with its limit in bytes or milliseconds, if it has one.
type risk struct {
	cause cause
	limit int64
}

// risks returns the ways in which the next settings of a topic can delete a record that the current ones keep.
func risks(now, next *config.Topic) (all []risk) {
	add := func(applies bool, c cause, limit int64) {
		if applies {
			all = append(all, risk{c, limit})
		}
	}
	compacted := now.Compact && next.Compact
	released := func(group string) bool { return !slices.Contains(next.AckedGroups, group) }
	add(next.Compact && !now.Compact, compaction, 0)
	add(compacted && next.MinCompactionLag < now.MinCompactionLag, compactionLag, next.MinCompactionLag.Milliseconds())
	add(compacted && next.DeleteRetention < now.DeleteRetention, tombstones, next.DeleteRetention.Milliseconds())
	add(len(next.AckedGroups) > 0 && (len(now.AckedGroups) == 0 || slices.ContainsFunc(now.AckedGroups, released)), acknowledgement, 0)
	add(len(next.AckedGroups) > 0 && next.AckedDelay < now.AckedDelay, shorterDelay, next.AckedDelay.Milliseconds())
	add(now.Tiering.Enabled && !next.Tiering.Enabled, untiering, 0)
	add(limit(next, next.RetentionBytes) < limit(now, now.RetentionBytes), size, next.RetentionBytes)
	add(limit(next, next.RetentionAge) < limit(now, now.RetentionAge), age, next.RetentionAge.Milliseconds())
	return all
}

// limit returns MaxInt64 for a retention limit that does not apply.
func limit[N int64 | time.Duration](t *config.Topic, n N) N {
	if n < 0 || !t.Delete {
		return math.MaxInt64
	}
	return n
}

// WholeSegments is part of each loss that may free no space at once.
const WholeSegments = "only whole segments are deleted, so a large one stays until newer records fill that limit"

// describe names the records of a topic that are at risk. group is the one whose settings change.
func (r risk) describe(topic, group string) string {
	switch r.cause {
	case compaction:
		return "all but the latest record of each key of " + topic
	case compactionLag:
		return fmt.Sprintf("the replaced records of %s that are older than min.compaction.lag.ms=%d", topic, r.limit)
	case tombstones:
		return fmt.Sprintf("the tombstones of %s that are older than delete.retention.ms=%d", topic, r.limit)
	case acknowledgement:
		return fmt.Sprintf("the records of %s that the groups in its new %s have finished", topic, config.AckedGroupsKey)
	case shorterDelay:
		return fmt.Sprintf("the records of %s that were finished more than retention.acked.delay.ms=%d ago", topic, r.limit)
	case untiering:
		return "the records of " + topic + " that are only in object storage"
	case size:
		return fmt.Sprintf("the records of %s beyond retention.bytes=%d", topic, r.limit)
	case age:
		return fmt.Sprintf("the records of %s that are older than retention.ms=%d", topic, r.limit)
	case skipping:
		return fmt.Sprintf("the records of %s that group %s then skips, or archives without a copy", topic, group)
	}
	return fmt.Sprintf("an unknown number of records of %s, whose settings you may not describe", topic)
}
