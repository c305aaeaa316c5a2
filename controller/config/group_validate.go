package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// DeadLetterTopicKey is the group key that names the dead-letter topic.
const DeadLetterTopicKey = "errors.deadletterqueue.topic.name"

// maxLockKey is dynamic, although DescribeConfigs calls it read-only as Kafka does.
const maxLockKey = "group.share.max.record.lock.duration.ms"

var groupProtocolNames = []string{"consumer", "share", "streams"}

// groupBound names the broker keys that bound a group key. An empty name means no bound.
type groupBound struct{ key, low, high string }

// groupBounds is in the order of Kafka's checks, which decides the error for several bad values.
var groupBounds = []groupBound{
	{"consumer.heartbeat.interval.ms", "group.consumer.min.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms"},
	{"consumer.session.timeout.ms", "group.consumer.min.session.timeout.ms", "group.consumer.max.session.timeout.ms"},
	{"consumer.assignment.interval.ms", "group.consumer.min.assignment.interval.ms", "group.consumer.max.assignment.interval.ms"},
	{"share.heartbeat.interval.ms", "group.share.min.heartbeat.interval.ms", "group.share.max.heartbeat.interval.ms"},
	{"share.session.timeout.ms", "group.share.min.session.timeout.ms", "group.share.max.session.timeout.ms"},
	{"share.record.lock.duration.ms", "group.share.min.record.lock.duration.ms", maxLockKey},
	{"share.delivery.count.limit", "group.share.min.delivery.count.limit", "group.share.max.delivery.count.limit"},
	{"share.partition.max.record.locks", "group.share.min.partition.max.record.locks", "group.share.max.partition.max.record.locks"},
	{"share.assignment.interval.ms", "group.share.min.assignment.interval.ms", "group.share.max.assignment.interval.ms"},
	{"streams.heartbeat.interval.ms", "group.streams.min.heartbeat.interval.ms", "group.streams.max.heartbeat.interval.ms"},
	{"streams.session.timeout.ms", "group.streams.min.session.timeout.ms", "group.streams.max.session.timeout.ms"},
	{key: "streams.num.standby.replicas", high: "group.streams.max.standby.replicas"},
	{"streams.assignment.interval.ms", "group.streams.min.assignment.interval.ms", "group.streams.max.assignment.interval.ms"},
	{key: "streams.task.offset.interval.ms", low: "group.streams.min.task.offset.interval.ms"},
	{key: "streams.num.warmup.replicas", high: "group.streams.max.warmup.replicas"},
}

func (b groupBound) clamp(l *Layers, n int64) int64 {
	if b.low != "" {
		n = max(n, l.BrokerNumber(b.low))
	}
	if b.high != "" {
		n = min(n, l.BrokerNumber(b.high))
	}
	return n
}

// violation returns the rule that n breaks, in Kafka's words, or "".
func (b groupBound) violation(l *Layers, n int64) string {
	switch {
	case b.clamp(l, n) == n:
		return ""
	case b.low == "":
		return "less than or equal to " + l.BrokerText(b.high)
	case b.high == "":
		return "greater than or equal to " + l.BrokerText(b.low)
	}
	return fmt.Sprintf("in the range %s to %s inclusive.", l.BrokerText(b.low), l.BrokerText(b.high))
}

// checkValueSize rejects a value that DescribeConfigs could not encode before its flexible versions.
func checkValueSize(name, value string) error {
	if len(value) > math.MaxInt16 {
		return sentence(fmt.Sprintf("The value of %s has %d bytes; the limit is %d.", name, len(value), math.MaxInt16))
	}
	return nil
}

// CanonicalGroup checks one group value and returns its canonical spelling. The error is INVALID_CONFIG.
func CanonicalGroup(name, value string) (string, error) {
	k, ok := GroupKey(name)
	if !ok {
		return "", invalidConfigf("Unknown group config name: %.200s%s", name, didYouMeanGroup(name))
	}
	err := checkValueSize(name, value)
	if err == nil {
		value, err = k.Parse(value)
	}
	if err != nil {
		return "", invalidConfigf("%.8000s", err.Error())
	}
	return value, nil
}

func didYouMeanGroup(name string) string {
	if best := nearestIn(name, groupKeys); best != "" {
		return " (did you mean " + best + "?)"
	}
	return ""
}

// ValidateGroup checks a group's canonical overrides against each other and against the broker's bounds.
// The error is INVALID_CONFIG.
func (l *Layers) ValidateGroup(overrides map[string]string) error {
	for _, bound := range groupBounds {
		if n, err := strconv.ParseInt(overrides[bound.key], 10, 64); err == nil {
			if rule := bound.violation(l, n); rule != "" {
				return invalidConfigf("%s must be %s", bound.key, rule)
			}
		}
	}
	if name, set := overrides["streams.assignor.name"]; set && name != "sticky" {
		return invalidConfigf("streams.assignor.name '%.200s' is not a registered task assignor. "+
			"Registered assignors are: [sticky].", name)
	}
	r := l.groupReader(overrides)
	for _, protocol := range groupProtocolNames {
		session, heartbeat := protocol+".session.timeout.ms", protocol+".heartbeat.interval.ms"
		if overrides[session]+overrides[heartbeat] != "" && r.long(session) <= r.long(heartbeat) {
			return invalidConfigf("%s must be greater than %s", session, heartbeat)
		}
	}
	// A leader of release 0.12 would drop such records. Without a header, a tool may store the default that it has read.
	if overrides["share.delay.malformed"] == "dead-letter" && overrides["share.delay.header"] != "" && overrides[DeadLetterTopicKey] == "" {
		return invalidConfigf("share.delay.malformed=dead-letter requires %s. Set or delete both together.", DeadLetterTopicKey)
	}
	if strings.HasPrefix(overrides[DeadLetterTopicKey], "__") {
		return invalidConfigf("%s: DLQ topic name must not start with '__'", DeadLetterTopicKey)
	}
	if first, limit := r.long("share.release.backoff.ms"), r.long("share.release.backoff.max.ms"); first > limit {
		return invalidConfigf("share.release.backoff.ms (%d) must not exceed share.release.backoff.max.ms (%d).", first, limit)
	}
	return nil
}

// orEmpty also accepts the empty string.
func orEmpty(v Valid) Valid {
	return Valid{Text: v.Text, check: func(name, value string) error {
		if value == "" {
			return nil
		}
		return v.check(name, value)
	}}
}

func distinctTags(name, value string) error {
	tags := splitList(value)
	slices.Sort(tags)
	if len(slices.Compact(tags)) != len(tags) {
		return sentence(name + " must not contain duplicate tag keys.")
	}
	return nil
}
