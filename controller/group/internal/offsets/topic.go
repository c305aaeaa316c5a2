package offsets

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// topic holds a group's committed offsets for one topic. A nil topic is empty.
type topic struct {
	name    string
	offsets []stored // by partition
	bytes   int      // the sum of size for these and the pending offsets
	widest  *shared  // caches the one with the highest partition count for its topic id; may be nil
}

// stored is a committed offset in 48 bytes.
type stored struct {
	partition    int32
	epoch, proof kafkaproto.LeaderEpoch
	intact       kafkaproto.LeaderEpoch
	offset       kafkaproto.Offset
	committed    int64
	seq          uint64
	*shared
}

// shared is the part of a Value that neighbouring partitions usually have in common. It is immutable.
type shared struct {
	metadata string
	expires  int64
	topicID  kafkaproto.TopicID
	mirrored bool
	start    bool

	partitions int32
}

// widen updates widest for an offset of the same topic id. It prefers the newer of two, so that the older can be freed.
func (t *topic) widen(o *shared) {
	if t.widest != nil && o.topicID == t.widest.topicID && o.partitions >= t.widest.partitions {
		t.widest = o
	}
}

// size returns the heap of a stored offset with its spare capacity. One with metadata seldom shares it.
func size(metadata string) int {
	return 56 + 48*min(len(metadata), 1) + len(metadata)
}

// find returns a partition's offset or nil, and its position.
func (t *topic) find(partition int32) (*stored, int) {
	if t == nil {
		return nil, 0
	}
	i, ok := slices.BinarySearchFunc(t.offsets, partition, func(o stored, p int32) int { return cmp.Compare(o.partition, p) })
	if !ok {
		return nil, i
	}
	return &t.offsets[i], i
}

// remove deletes an element by moving the shorter side, so that deleting all in order takes linear time. It frees the
// unused capacity whenever the length has halved.
func remove[T any](s []T, i int) []T {
	if i < len(s)/2 {
		copy(s[1:], s[:i])
		clear(s[:1])
		s = s[1:]
	} else {
		s = slices.Delete(s, i, i+1)
	}
	if n := len(s); n&(n-1) == 0 {
		return slices.Clone(s)
	}
	return s
}

func (t *topic) put(partition int32, o *offset) {
	old, i := t.find(partition)
	if n := len(t.offsets); old != nil {
		t.bytes -= size(old.metadata)
	} else {
		if n == cap(t.offsets) { // append would double it
			t.offsets = append(make([]stored, 0, n+n/4+1), t.offsets...)
		}
		t.offsets = slices.Insert(t.offsets, i, stored{})
	}
	rest := &shared{o.Metadata, o.Expires, o.TopicID, o.Mirrored, o.Start, o.Partitions}
	for _, near := range t.offsets[max(0, i-1):min(i+2, len(t.offsets))] {
		if near.shared != nil && *near.shared == *rest {
			rest = near.shared
		}
	}
	t.offsets[i] = stored{partition, o.Epoch, o.Proof, o.IntactThrough, o.Offset, o.Committed, o.seq, rest}
	t.bytes += size(o.Metadata)
	t.widen(rest)
}
