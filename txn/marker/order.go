package marker

import (
	"encoding/binary"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// Tags of our own in what brokers send each other (K3); all numbers are big endian.
const (
	// Of a marker: the shard whose coordinator decided, as topic id and int32, then the uint64 of the call.
	tagCall uint32 = 0x51D0 + iota
	// Of a topic: its id, then for each partition the int32 epoch in which the leader is to lead.
	tagLed
	// Of a marker's answer: the uint64 of the latest call that was heard of the shard, when that is a later one.
	tagHeard
	// Of a marker: after how many milliseconds, a uint32, the call is to be answered without those that are not
	// committed (K4).
	tagPatience
)

const topicIDBytes = len(kafkaproto.TopicID{})

// Shard is a partition of the coordinator's topic, and the epoch in which it is led.
type Shard struct {
	ID    kafkaproto.PartitionID
	Epoch kafkaproto.LeaderEpoch
}

// place is a partition that is to get a marker, and the epoch in which its leader leads.
type place struct {
	kafkaproto.TopicPartition
	topic kafkaproto.TopicID
	epoch kafkaproto.LeaderEpoch
}

func tagOf(tags *kmsg.Tags, key uint32) (value []byte) {
	tags.Each(func(k uint32, b []byte) {
		if k == key {
			value = b
		}
	})
	return value
}

// stamp says which call a marker goes out with.
func stamp(m *kmsg.WriteTxnMarkersRequestMarker, shard kafkaproto.PartitionID, call uint64) {
	b := append([]byte(nil), shard.Topic[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(shard.Partition))
	m.UnknownTags.Set(tagCall, binary.BigEndian.AppendUint64(b, call))
}

// patienceOf is how long a call may wait for markers to be committed; 0: for all of them.
func patienceOf(req *kmsg.WriteTxnMarkersRequest) (wait time.Duration) {
	for i := range req.Markers { // all have the same
		if b := tagOf(&req.Markers[i].UnknownTags, tagPatience); len(b) == 4 {
			wait = units.Duration(binary.BigEndian.Uint32(b), time.Millisecond)
		}
	}
	return wait
}

// led says of the last partition of a topic who is to take the marker.
func led(t *kmsg.WriteTxnMarkersRequestMarkerTopic, p place) {
	b := tagOf(&t.UnknownTags, tagLed)
	if b == nil {
		b = append(b, p.topic[:]...)
	}
	t.UnknownTags.Set(tagLed, binary.BigEndian.AppendUint32(b, uint32(p.epoch)))
}

// meant tells whether a marker for the n-th partition of a topic is for this partition's leader in this
// epoch, and not for one before it. Who names no epoch means whoever leads.
func meant(t *kmsg.WriteTxnMarkersRequestMarkerTopic, n int, id kafkaproto.PartitionID, epoch kafkaproto.LeaderEpoch) bool {
	b := tagOf(&t.UnknownTags, tagLed)
	if b == nil {
		return true
	}
	at := topicIDBytes + 4*n
	return len(b) >= at+4 && kafkaproto.TopicID(b[:topicIDBytes]) == id.Topic &&
		kafkaproto.LeaderEpoch(binary.BigEndian.Uint32(b[at:])) >= epoch
}

// order knows the latest call of each shard's coordinator.
type order struct {
	// mu is held until the markers of a call are appended, so that no later call comes in between.
	mu     sync.Mutex
	latest map[kafkaproto.PartitionID]call
}

type call struct {
	epoch  int32 // of the coordinator
	number uint64
}

// late tells whether a call with a later number came before this one, and gives that number.
func (o *order) late(m *kmsg.WriteTxnMarkersRequestMarker) (heard uint64, late bool) {
	b := tagOf(&m.UnknownTags, tagCall)
	if len(b) != topicIDBytes+4+8 {
		return 0, false
	}
	shard := kafkaproto.PartitionID{Topic: kafkaproto.TopicID(b), Partition: int32(binary.BigEndian.Uint32(b[topicIDBytes:]))}
	c := call{m.CoordinatorEpoch, binary.BigEndian.Uint64(b[topicIDBytes+4:])}
	if last, ok := o.latest[shard]; ok && (c.epoch < last.epoch || c.epoch == last.epoch && c.number < last.number) {
		return last.number, true
	}
	if o.latest == nil {
		o.latest = make(map[kafkaproto.PartitionID]call)
	}
	o.latest[shard] = c
	return 0, false
}

// writeInOrder is Write for another broker's call. Transactions about which a later call has come are refused:
// what this one says of them is old.
func (w *Writer) writeInOrder(req *kmsg.WriteTxnMarkersRequest, reply func(*kmsg.WriteTxnMarkersResponse)) {
	w.order.mu.Lock()
	defer w.order.mu.Unlock()
	heard := make(map[int]uint64)
	for i := range req.Markers {
		if n, late := w.order.late(&req.Markers[i]); late {
			heard[i] = n
		}
	}
	w.writeAll(req, patienceOf(req), func(i int) error {
		if _, late := heard[i]; late {
			return kerr.TransactionCoordinatorFenced
		}
		return nil
	}, func(resp *kmsg.WriteTxnMarkersResponse) {
		for i, n := range heard {
			resp.Markers[i].UnknownTags.Set(tagHeard, binary.BigEndian.AppendUint64(nil, n))
		}
		reply(resp)
	})
}
