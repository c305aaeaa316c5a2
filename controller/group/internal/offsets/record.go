package offsets

import (
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// The records of __consumer_offsets, in Kafka's formats. Every key and value begins with its
// version as int16; the key's version is also the record's kind.
//
//	offset key   1: group string, topic string, partition int32              (0 is the same)
//	      value  3: offset int64, leader epoch int32, metadata string, committed at int64
//	             0, 2: offset int64, metadata string, committed at int64
//	             1: as 0, and then expires at int64 (written for OffsetCommit v2-4 with a
//	                retention time, which later versions cannot ask for)
//	             4: as 3, flexible, tag 0 = topic id (read, as Kafka 4.x writes it)
//
// Offset values are written as version 3, which every reader of the topic knows (Burrow before
// 2025 stops at 3). The identity of the topic stands beside it in a record header, so that an
// offset of a deleted topic is never taken for one of its successor under the same name.

const (
	offsetKeyVersion   = 1
	offsetValueVersion = 3
)

// topicIDHeader is the key of the record header that holds the 16 bytes of a topic id.
const topicIDHeader = "topic.id"

// mirroredHeader is the key of the empty record header of an offset that a mirror copied (feature level 6).
const mirroredHeader = "mirrored"

// leaderEpochHeader is the key of the record header that holds Value.Proof as an int32 (feature level 7).
const leaderEpochHeader = "leader.epoch"

// intactHeader is the key of the record header that holds Value.IntactThrough as an int32 (feature level 9).
const intactHeader = "intact.through"

// partitionsHeader is the key of the record header that holds Value.Partitions as an int32 (feature level 13).
const partitionsHeader = "partitions"

// startHeader is the key of the empty record header of Value.Start (feature level 14).
const startHeader = "start"

// Key names a committed offset.
type Key struct {
	Group     string
	Topic     string
	Partition int32
}

// Value is a committed offset. TopicID is zero and Expires is -1 when not known.
type Value struct {
	Offset    kafkaproto.Offset
	Epoch     kafkaproto.LeaderEpoch
	Metadata  string
	Committed int64 // milliseconds since 1970
	Expires   int64 // milliseconds since 1970; -1: by the group's state
	TopicID   kafkaproto.TopicID
	Mirrored  bool // a mirror copied it
	// Proof is the leader epoch of the history that Offset refers to, as the coordinator saw it, or 0. Clients commit
	// no Epoch, or an arbitrary one.
	Proof kafkaproto.LeaderEpoch
	// IntactThrough is a leader epoch that precedes any loss of records since the commit, and follows every earlier
	// one. It is 0 unless acked retention lists the group. Unlike Proof, it does not depend on what the consumer has read.
	IntactThrough kafkaproto.LeaderEpoch
	// Partitions is the topic's partition count at the commit, or 0 unless members of the group have subscribed to it.
	Partitions int32
	// Start marks an offset that the coordinator has stored before a member had the partition. It stands for the log start.
	Start bool
}

// AppendKey encodes a key.
func AppendKey(b []byte, k Key) []byte {
	w := wire.Writer{B: b}
	w.Int16(offsetKeyVersion)
	w.String(k.Group)
	w.String(k.Topic)
	w.Int32(k.Partition)
	return w.B
}

// AppendValue writes version 3, or 1 when the offset has an expiry of its own.
func AppendValue(b []byte, v *Value) []byte {
	w := wire.Writer{B: b}
	if v.Expires >= 0 {
		w.Int16(1)
		w.Int64(int64(v.Offset))
		w.String(v.Metadata)
		w.Int64(v.Committed)
		w.Int64(v.Expires)
		return w.B
	}
	w.Int16(offsetValueVersion)
	w.Int64(int64(v.Offset))
	w.Int32(int32(v.Epoch))
	w.String(v.Metadata)
	w.Int64(v.Committed)
	return w.B
}

// DecodeValue decodes an offset of any version that Kafka writes.
func DecodeValue(b []byte) (Value, error) {
	r := wire.NewReader(b)
	version := r.Int16()
	if r.Err() == nil && (version < 0 || version > 4) {
		return Value{}, wire.UnknownVersionError{What: "offset value", Version: version}
	}
	r.Flexible = version >= 4
	v := Value{Offset: kafkaproto.Offset(r.Int64()), Epoch: kafkaproto.NoEpoch, Expires: -1}
	if version >= 3 {
		v.Epoch = kafkaproto.LeaderEpoch(r.Int32())
	}
	v.Metadata = r.String()
	v.Committed = r.Int64()
	if version == 1 {
		v.Expires = r.Int64()
	}
	r.Tags(func(tag int, value []byte) {
		if tag == 0 && len(value) == len(v.TopicID) {
			v.TopicID = kafkaproto.TopicID(value)
		}
	})
	return v, r.End("offset value")
}

func headerTopicID(hs []batch.RecordHeader) (id kafkaproto.TopicID, ok bool) {
	for i := range hs {
		if hs[i].Key == topicIDHeader && len(hs[i].Value) == len(id) {
			return kafkaproto.TopicID(hs[i].Value), true
		}
	}
	return id, false
}

// IsKey reports whether a record key has the type of an offset.
func IsKey(b []byte) bool {
	version, ok := coord.VersionOf(b)
	return ok && version <= offsetKeyVersion
}

// DecodeKey decodes a key for which IsKey is true.
func DecodeKey(b []byte) (Key, error) {
	r := wire.NewReader(b)
	r.Int16()
	k := Key{Group: r.String(), Topic: r.String(), Partition: r.Int32()}
	return k, r.End("offset key")
}
