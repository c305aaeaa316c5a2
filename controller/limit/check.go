package limit

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Breach is a rule that the topics break as they are.
type Breach struct {
	Prefix string `json:"prefix"`
	// Topic is empty if the rule is the total of partitions.
	Topic string `json:"topic"`
	Key   string `json:"key"`
	Value string `json:"value"`
	Limit string `json:"limit"`
}

// String describes the breach in a sentence without a full stop.
func (b Breach) String() string {
	switch b.Key {
	case PartitionsKey:
		return fmt.Sprintf("the topics of prefix %q have %s partitions, and its limit is %s=%s", b.Prefix, b.Value, b.Key, b.Limit)
	case ReplicasKey:
		return fmt.Sprintf("topic %s has replication factor %s, and the limit of prefix %q is %s=%s", b.Topic, b.Value, b.Prefix, b.Key, b.Limit)
	}

	value := b.Value
	if math.IsInf(number(b.Key, value), 1) {
		value += " (endless)"
	}
	return fmt.Sprintf("topic %s has %s=%.200s, and the limit of prefix %q allows %s", b.Topic, b.Key, value, b.Prefix, describe(b.Limit))
}

func describe(text string) string {
	switch low, high, isRange := strings.Cut(text, RangeSeparator); {
	case !isRange:
		return "only " + strings.ReplaceAll(text, ",", " or ")
	case low == "":
		return "at most " + high
	case high == "":
		return "at least " + low
	default:
		return low + " to " + high
	}
}

// Checker judges a sequence of changes. Those that it admits count towards the totals of the later ones.
type Checker struct {
	Limits   *Set
	Defaults *config.Layers
	// Partitions returns the total of a prefix before the first change.
	Partitions func(prefix string) int

	totals map[string]int
}

// Total returns the partitions of a prefix, with those that were admitted.
func (c *Checker) Total(prefix string) int {
	if c.totals == nil {
		c.totals = make(map[string]int)
	}
	if _, counted := c.totals[prefix]; !counted {
		c.totals[prefix] = c.Partitions(prefix)
	}
	return c.totals[prefix]
}

// Admit returns POLICY_VIOLATION if a change breaks a limit, or takes a topic further from one. A new topic has no old state.
func (c *Checker) Admit(old *Topic, next Topic) error {
	for _, b := range c.Breaches(next) {
		if old != nil && c.approaches(*old, b) {
			continue
		}
		if next.Config[config.CleanupSuspendedKey] == "true" && isRetention(b.Key) {
			return kafkaproto.Faultf(kerr.PolicyViolation, "A limit rejects this: with %s=true, %s.", config.CleanupSuspendedKey, b)
		}
		if _, own := next.Config[b.Key]; !own && b.Key != ReplicasKey {
			return kafkaproto.Faultf(kerr.PolicyViolation, "A limit rejects this: %s. The topic has no value of its own for that setting.", b)
		}
		return kafkaproto.Faultf(kerr.PolicyViolation, "A limit rejects this: %s.", b)
	}

	added := next.Partitions
	if old != nil {
		added -= old.Partitions
	}
	if added <= 0 {
		return nil
	}
	return c.addPartitions(next.Name, added)
}

func (c *Checker) approaches(old Topic, b Breach) bool {
	previous, applied := old.value(c.Defaults, b.Key)
	return applied && c.Limits.byPrefix[b.Prefix].bounds[b.Key].approaches(b.Key, previous, b.Value)
}

func (c *Checker) addPartitions(topic string, added int) error {
	for l := range c.Limits.Matching(topic) {
		most, limited := l.MaxPartitions()
		if limited && c.Total(l.Prefix)+added > most {
			return kafkaproto.Faultf(kerr.PolicyViolation,
				"A limit rejects this: topic %s would add %d partition(s), and the limit of prefix %q is %s=%d, with %d left.",
				topic, added, l.Prefix, PartitionsKey, most, max(most-c.Total(l.Prefix), 0))
		}
	}

	for l := range c.Limits.Matching(topic) {
		c.totals[l.Prefix] = c.Total(l.Prefix) + added
	}
	return nil
}

// Breaches returns the rules for replicas and settings that a topic breaks, in the order of their keys.
func (c *Checker) Breaches(t Topic) (all []Breach) {
	deciding := c.Limits.deciding(t.Name)
	for _, key := range slices.Sorted(maps.Keys(deciding)) {
		l := deciding[key]
		value, applies := t.value(c.Defaults, key)
		if applies && !l.bounds[key].admits(key, value) {
			all = append(all, Breach{Prefix: l.Prefix, Topic: t.Name, Key: key, Value: value, Limit: l.Values[key]})
		}
	}
	return all
}

// Excesses returns the totals that are above their limits.
func (c *Checker) Excesses() (all []Breach) {
	for _, l := range c.Limits.All() {
		most, limited := l.MaxPartitions()
		if limited && c.Total(l.Prefix) > most {
			all = append(all, Breach{Prefix: l.Prefix, Key: PartitionsKey, Value: fmt.Sprint(c.Total(l.Prefix)), Limit: l.Values[PartitionsKey]})
		}
	}
	return all
}
