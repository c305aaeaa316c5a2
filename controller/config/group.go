package config

import (
	"slices"
	"strconv"
	"time"
)

// GroupSettings is the typed view of one group's settings. It must not be changed.
type GroupSettings struct {
	Consumer Membership
	Share    ShareSettings
	Streams  StreamsSettings
}

// Membership is the settings that the consumer, share and streams protocols have in common.
type Membership struct {
	SessionTimeout     time.Duration
	HeartbeatInterval  time.Duration
	AssignmentInterval time.Duration
	MaxSize            int
}

// ShareSettings is the settings of a share group.
type ShareSettings struct {
	Membership
	LockDuration   time.Duration
	DeliveryLimit  int
	MaxRecordLocks int
	RenewEnabled   bool
	ReadCommitted  bool
	Reset          OffsetReset
	ResetDuration  time.Duration // for ResetByDuration

	DeadLetterTopic string // "" disables dead letters
	DeadLetterCopy  bool
	WaivesCopies    bool // the group has itself turned copies or dead letters off, which are also the defaults

	Filter      string // "" selects every record
	KeyOrder    bool
	Backoff     time.Duration // 0 redelivers immediately
	MaxBackoff  time.Duration // at least Backoff
	DelayHeader string        // "" disables delayed delivery

	RejectMalformed bool // a record with a malformed delay header is not delivered
	ResetIsSet      bool // Reset is the group's own choice, not the default

	MaxMemberLocks int  // no limit unless positive
	AssignAll      bool // every member is assigned every partition
}

// StartsLate reports whether the group has chosen to start after the first record.
func (s *ShareSettings) StartsLate() bool { return s.ResetIsSet && s.Reset != ResetEarliest }

func (s *ShareSettings) copies() bool { return s.DeadLetterTopic != "" && s.DeadLetterCopy }

// KeepsFailed reports whether failed records must stay unfinished under acked retention: they get no copy, and nobody has
// chosen to give them up.
func (s *ShareSettings) KeepsFailed() bool { return !s.copies() && !s.WaivesCopies }

// dropsMalformed reports whether a record with a malformed delay header is finished without a delivery or a copy.
func (s *ShareSettings) dropsMalformed() bool {
	return s.DelayHeader != "" && s.RejectMalformed && s.DeadLetterTopic != "" && s.WaivesCopies
}

// Skips reports whether these settings can finish a record that the old ones would have delivered or preserved.
// Unsetting the copies or their topic counts too, because a leader of release 0.12 ignores KeepsFailed.
func (s *ShareSettings) Skips(old *ShareSettings) bool {
	return s.Filter != "" && s.Filter != old.Filter ||
		s.StartsLate() && (!old.ResetIsSet || s.Reset != old.Reset || s.ResetDuration != old.ResetDuration) ||
		old.DeadLetterTopic != "" && s.DeadLetterTopic == "" ||
		old.copies() && !s.copies() ||
		s.WaivesCopies && !old.WaivesCopies ||
		s.dropsMalformed() && (!old.dropsMalformed() || s.DelayHeader != old.DelayHeader)
}

// StreamsSettings is the settings of a streams group.
type StreamsSettings struct {
	Membership
	InitialDelay          time.Duration
	TaskOffsetInterval    time.Duration
	StandbyReplicas       int
	AcceptableRecoveryLag int64
	RackAwareTags         []string
}

// GroupText returns the value in force of a group key. An override is clamped to the broker's bounds,
// which may have changed since it was stored.
func (l *Layers) GroupText(name string, overrides map[string]string) (value string, ok bool) {
	if v, ok := overrides[name]; ok {
		i := slices.IndexFunc(groupBounds, func(b groupBound) bool { return b.key == name })
		if n, err := strconv.ParseInt(v, 10, 64); i >= 0 && err == nil {
			v = strconv.FormatInt(groupBounds[i].clamp(l, n), 10)
		}
		return v, true
	}
	k, ok := GroupKey(name)
	if !ok {
		return "", false
	}
	if v, ok := l.aliasText(k.Aliases); ok {
		return v, true
	}
	return k.Default, !k.Null
}

func (l *Layers) groupReader(overrides map[string]string) reader {
	return reader{
		text: func(name string) (string, bool) { return l.GroupText(name, overrides) },
		fallback: func(name string) string {
			k, _ := GroupKey(name)
			return k.Default
		},
	}
}

// Group returns the typed view of a group with the given overrides. Groups without overrides share one.
func (l *Layers) Group(overrides map[string]string) *GroupSettings {
	if len(overrides) > 0 {
		return l.readGroup(overrides)
	}
	if l.defaultGroup.Load() == nil {
		l.defaultGroup.CompareAndSwap(nil, l.readGroup(nil))
	}
	return l.defaultGroup.Load()
}

func (l *Layers) readGroup(overrides map[string]string) *GroupSettings {
	r := l.groupReader(overrides)
	membership := func(protocol, maxSizeKey string) Membership {
		return Membership{
			SessionTimeout:     r.millis(protocol + ".session.timeout.ms"),
			HeartbeatInterval:  r.millis(protocol + ".heartbeat.interval.ms"),
			AssignmentInterval: r.millis(protocol + ".assignment.interval.ms"),
			MaxSize:            int(l.BrokerNumber(maxSizeKey)),
		}
	}
	reset, resetDuration, _ := parseOffsetReset(r.str("share.auto.offset.reset"))
	letters, lettersAreSet := overrides[DeadLetterTopicKey]
	return &GroupSettings{
		Consumer: membership("consumer", "group.consumer.max.size"),
		Share: ShareSettings{
			Membership:      membership("share", "group.share.max.size"),
			LockDuration:    r.millis("share.record.lock.duration.ms"),
			DeliveryLimit:   r.number("share.delivery.count.limit"),
			MaxRecordLocks:  r.number("share.partition.max.record.locks"),
			RenewEnabled:    r.flag("share.renew.acknowledge.enable"),
			ReadCommitted:   r.str("share.isolation.level") == "read_committed",
			Reset:           reset,
			ResetDuration:   resetDuration,
			DeadLetterTopic: r.str(DeadLetterTopicKey),
			DeadLetterCopy:  r.flag("errors.deadletterqueue.copy.record.enable"),
			WaivesCopies:    overrides[DeadLetterCopyKey] == "false" || (lettersAreSet && letters == ""),
			Filter:          r.str("share.filter"),
			KeyOrder:        r.str("share.order") == "key",
			Backoff:         r.millis("share.release.backoff.ms"),
			MaxBackoff:      r.millis("share.release.backoff.max.ms"),
			DelayHeader:     r.str("share.delay.header"),
			RejectMalformed: r.str("share.delay.malformed") == "dead-letter",
			MaxMemberLocks:  r.number("share.member.max.record.locks"),
			AssignAll:       r.str("share.assignment") == "all",
			ResetIsSet:      overrides["share.auto.offset.reset"] != "",
		},
		Streams: StreamsSettings{
			Membership:            membership("streams", "group.streams.max.size"),
			InitialDelay:          r.millis("streams.initial.rebalance.delay.ms"),
			TaskOffsetInterval:    r.millis("streams.task.offset.interval.ms"),
			StandbyReplicas:       r.number("streams.num.standby.replicas"),
			AcceptableRecoveryLag: r.long("streams.acceptable.recovery.lag"),
			RackAwareTags:         splitList(r.str("streams.rack.aware.assignment.tags")),
		},
	}
}

// DescribeGroup lists the keys of a group with the given overrides, sorted by name. As in Kafka, an override has its
// stored value even while the broker's bounds clamp it, so that a tool that applies settings sees no drift.
func (l *Layers) DescribeGroup(overrides map[string]string) []Entry {
	stored := func(name string, overrides map[string]string) (string, bool) {
		if v, ok := overrides[name]; ok {
			return v, true
		}
		return l.GroupText(name, nil)
	}

	entries := l.describeOverrides(groupKeys, overrides, SourceGroup, stored)
	for i, e := range entries {
		if k, ok := GroupKey(e.Name); ok && len(k.Aliases) == 0 { // Kafka lists such a key's default as its synonym
			entries[i].Synonyms = append(e.Synonyms, Synonym{Name: k.Name, Value: new(k.Default), Source: SourceDefault})
		}
	}
	return entries
}
