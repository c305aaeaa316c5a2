// Package seen has a change of a partition's replicas hold only for what its author looked at.
//
//	admin A ── reads 1,2,3 ── moves to 1,2,4 ──────────▶ done
//	admin B ── reads 1,2,3 ────────── moves to 3,5,6 ──▶ INVALID_UPDATE_VERSION: it is on 1,2,4 now
//
// Kafka's AlterPartitionReassignments has the last one win. The tag is ours, beside each partition of the request;
// brokers that do not know it step over it, and the last one wins there, too.
//
// Goroutines: none.
package seen

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Tag stands beside a partition of an AlterPartitionReassignments, and holds the replicas that its author saw:
// broker ids of 4 bytes, the preferred leader first.
const Tag uint32 = 0x51D8

// Put notes what was seen.
func Put(tags *kmsg.Tags, replicas []int32) {
	value := make([]byte, 0, 4*len(replicas))
	for _, id := range replicas {
		value = binary.BigEndian.AppendUint32(value, uint32(id))
	}
	tags.Set(Tag, value)
}

// Replicas reads what was seen; nil when nothing is said of it.
func Replicas(tags *kmsg.Tags) ([]kafkaproto.NodeID, error) {
	var value []byte
	tags.Each(func(tag uint32, b []byte) {
		if tag == Tag {
			value = b
		}
	})
	if len(value)%4 != 0 {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "%d bytes are not a valid list of brokers", len(value))
	}
	var out []kafkaproto.NodeID
	for ; len(value) > 0; value = value[4:] {
		out = append(out, kafkaproto.NodeID(binary.BigEndian.Uint32(value)))
	}
	return out, nil
}
