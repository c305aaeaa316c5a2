package shard

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/group/internal/wire"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Type is a group type, as ListGroups reports it.
type Type string

// The group types.
const (
	Classic  Type = "classic"
	Consumer Type = "consumer"
	Share    Type = "share"
	Streams  Type = "streams"
)

// Protocol holds the groups of one type in one shard.
type Protocol interface {
	// Group returns a group of this type, or nil.
	Group(id string) Group
	// GroupIDs returns the IDs of all groups of this type, in any order.
	GroupIDs() iter.Seq[string]
	// Apply replays a record of this protocol. A nil value is a tombstone. It must not retain value.
	Apply(key Key, value []byte) error
	// Loaded starts the timers after replay. It must not write.
	Loaded()
}

// Group is the part of a group that does not depend on its protocol.
type Group interface {
	// Summary describes the group.
	Summary() Summary
	// HasMember reports whether the group holds state for a member ID.
	HasMember(id string) bool
	// Delete writes and applies tombstones for all records of the group and cancels its timers. Offsets remain.
	Delete()
	// CheckCommit returns nil if the sender may commit the offsets.
	CheckCommit(c *Commit) *kerr.Error
	// CheckFetch returns nil if the sender may fetch offsets. A sender outside the group passes nil and -1.
	CheckFetch(member *string, epoch int32) *kerr.Error
	// CheckOffsetDelete returns nil if offsets of unsubscribed topics may be deleted.
	CheckOffsetDelete() *kerr.Error
	// Subscribed reports whether a member uses the topic. Its offsets then neither expire nor can be deleted.
	Subscribed(topic string) bool
	// Topics returns the topics to which members are known to subscribe, in any order.
	Topics() iter.Seq[string]
	// Sessions returns the members that should be sending heartbeats, and the unused member IDs, in any order.
	Sessions() []Session
	// RetentionStart returns the wall time at which the retention of an offset starts, given its commit time.
	// It returns false if no offset of the group may expire now.
	RetentionStart(committed int64) (int64, bool)
}

// Session is the liveness of a member.
type Session struct {
	Member string
	Client Client
	// HeardAt is the monotonic time at which the session was last extended.
	HeardAt, TimeoutMs int64
	// IntervalMs is the longest time between two heartbeats, or 0 if it is not known.
	IntervalMs int64
	// AwaitedUntil is the monotonic time at which a classic rebalance stops waiting for the member, or 0 if none waits.
	AwaitedUntil int64
	// Unused marks a member ID that was issued at HeardAt, and with which no member has joined (KIP-394).
	Unused bool
}

// Assigner is a Group whose assignment the coordinator computes.
type Assigner interface {
	// AssignmentBytes estimates the heap of the subscriptions and assignments, including an assignment that is delayed.
	AssignmentBytes() int
}

// Summary describes a group for ListGroups, DeleteGroups, expiry and metrics.
type Summary struct {
	Type         Type
	ProtocolType string
	State        string
	Members      int
	// Empty allows DeleteGroups.
	Empty bool
	// Retain keeps an empty group without offsets from expiring.
	Retain bool
	// Assigning is true while a share group, whose State does not show it, is rebalancing.
	Assigning bool
}

// Commit is an OffsetCommit or TxnOffsetCommit request.
type Commit struct {
	Version          int16
	Transactional    bool
	Member, Instance string
	Epoch            int32 // generation or member epoch
	Partitions       []CommitPartition
}

// CommitPartition is one offset of a Commit.
type CommitPartition struct {
	Topic       string
	TopicID     kafkaproto.TopicID
	Partition   int32
	Offset      kafkaproto.Offset
	LeaderEpoch kafkaproto.LeaderEpoch
	Metadata    string
	// CurrentEpoch is the partition's leader epoch, or 0 if it is unknown or may not be stored. In a relaxed partition, and
	// under acked retention, it is LeaderEpoch if that is earlier.
	CurrentEpoch kafkaproto.LeaderEpoch
	// Listed means that the topic's acked retention lists the group, so the offset deletes records. It is false for a seek.
	Listed bool
	// Relaxed means that the partition can lose records without a gap in its epochs.
	Relaxed bool
	// IntactThrough is stored as offsets.Value.IntactThrough.
	IntactThrough kafkaproto.LeaderEpoch
}

// Key is the key of a membership record.
type Key struct {
	RecordType int16
	Group      string
	// Name is the member ID or regular expression, for record types that have one.
	Name string
}

type keyLayout struct {
	owner Type
	named bool
}

// keyLayouts lists Kafka's membership record types.
var keyLayouts = map[int16]keyLayout{
	2: {Classic, false},
	3: {Consumer, false}, 4: {Consumer, false}, 5: {Consumer, true}, 6: {Consumer, false},
	7: {Consumer, true}, 8: {Consumer, true}, 16: {Consumer, true},
	10: {Share, true}, 11: {Share, false}, 12: {Share, false}, 13: {Share, true}, 14: {Share, true}, 15: {Share, false},
	17: {Streams, false}, 19: {Streams, true}, 20: {Streams, false}, 21: {Streams, true}, 22: {Streams, true},
	23: {Streams, false},
}

// Owner returns the type of group that the record belongs to.
func (k Key) Owner() Type { return keyLayouts[k.RecordType].owner }

// Encode returns the key in Kafka's format.
func (k Key) Encode() []byte {
	if keyLayouts[k.RecordType].named {
		return wire.Key(k.RecordType, k.Group, k.Name)
	}
	return wire.Key(k.RecordType, k.Group)
}

// DecodeKey decodes the key of a membership record.
func DecodeKey(b []byte) (Key, error) {
	r := wire.NewReader(b)
	k := Key{RecordType: r.Int16()}
	layout, known := keyLayouts[k.RecordType]
	if !known && r.Err() == nil {
		return k, wire.UnknownVersionError{What: "record key", Version: k.RecordType}
	}
	k.Group = r.String()
	if layout.named {
		k.Name = r.String()
	}
	return k, r.End("group key")
}
