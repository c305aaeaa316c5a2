package config

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// GroupProtocols is the broker settings of the consumer and streams protocols that a group cannot override.
type GroupProtocols struct {
	Consumer, Streams bool // whether the protocol is enabled
	// Assignors holds "uniform", "range" or both. The first is the default.
	Assignors []string
	// Upgrade and Downgrade allow online migration from and to the classic protocol.
	Upgrade, Downgrade bool
}

// Share is the broker settings of share sessions, the share state topic and dead letters.
type Share struct {
	MaxSessions  int
	Partitions   int32
	Replication  int16
	MinInsync    int
	SegmentBytes int
	WriteTimeout time.Duration

	DeadLetterAutoCreate bool
	DeadLetterPrefix     string
}

// consumerAssignors maps each spelling of a built-in assignor to its name.
var consumerAssignors = map[string]string{
	"uniform": "uniform", "org.apache.kafka.coordinator.group.assignor.UniformAssignor": "uniform",
	"range": "range", "org.apache.kafka.coordinator.group.assignor.RangeAssignor": "range",
}

func newGroupProtocols(r reader) GroupProtocols {
	enabled := splitList(r.str("group.coordinator.rebalance.protocols"))
	policy := strings.ToLower(r.str("group.consumer.migration.policy"))
	p := GroupProtocols{
		Consumer:  slices.Contains(enabled, "consumer"),
		Streams:   slices.Contains(enabled, "streams"),
		Upgrade:   policy == "bidirectional" || policy == "upgrade",
		Downgrade: policy == "bidirectional" || policy == "downgrade",
	}
	for _, item := range splitList(r.str("group.consumer.assignors")) {
		if name, ok := consumerAssignors[item]; ok {
			p.Assignors = append(p.Assignors, name)
		}
	}
	if len(p.Assignors) == 0 {
		p.Assignors = splitList(r.fallback("group.consumer.assignors"))
	}
	return p
}

func newShare(r reader) Share {
	return Share{
		MaxSessions:  r.number("group.share.max.share.sessions"),
		Partitions:   int32(r.long("share.coordinator.state.topic.num.partitions")),
		Replication:  int16(r.long("share.coordinator.state.topic.replication.factor")),
		MinInsync:    r.number("share.coordinator.state.topic.min.isr"),
		SegmentBytes: r.number("share.coordinator.state.topic.segment.bytes"),
		WriteTimeout: r.millis("share.coordinator.write.timeout.ms"),

		DeadLetterAutoCreate: r.flag("errors.deadletterqueue.auto.create.topics.enable"),
		DeadLetterPrefix:     r.str("errors.deadletterqueue.topic.name.prefix"),
	}
}

// groupWarnings reports contradictory group defaults. Kafka does not start with them. Here they are
// warnings, because a configuration file that the first release accepted must keep working.
func (s *Static) groupWarnings() []Warning {
	var warnings []Warning
	l := NewLayers(s, nil, nil)
	for _, bound := range groupBounds {
		name := "group." + bound.key
		if rule := bound.violation(l, l.BrokerNumber(name)); rule != "" {
			warnings = append(warnings, Warning{Key: name, Text: fmt.Sprintf(
				"%s=%s is in effect, but it should be %s", name, s.Get(name), rule)})
		}
	}
	for _, protocol := range groupProtocolNames {
		session, heartbeat := "group."+protocol+".session.timeout.ms", "group."+protocol+".heartbeat.interval.ms"
		if l.BrokerNumber(session) <= l.BrokerNumber(heartbeat) {
			warnings = append(warnings, Warning{Key: session, Text: fmt.Sprintf(
				"%s must be greater than %s, or members expire between heartbeats", session, heartbeat)})
		}
	}
	for _, item := range splitList(s.Get("group.consumer.assignors")) {
		if consumerAssignors[item] == "" {
			warnings = append(warnings, Warning{Key: "group.consumer.assignors", Text: fmt.Sprintf(
				"group.consumer.assignors: ignoring %s; the supported assignors are uniform and range", item)})
		}
	}
	return warnings
}
