package assign

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Partition identifies a partition.
type Partition struct {
	Topic kafkaproto.TopicID
	Index int32
}

func compare(a, b Partition) int {
	if a.Topic != b.Topic {
		return bytes.Compare(a.Topic[:], b.Topic[:])
	}
	return cmp.Compare(a.Index, b.Index)
}

// Set is an immutable, sorted set of partitions.
type Set []Partition

// NewSet sorts partitions in place and removes duplicates.
func NewSet(partitions []Partition) Set {
	slices.SortFunc(partitions, compare)
	return slices.Compact(partitions)
}

// Append appends partitions of one topic to a list for NewSet.
func Append(list []Partition, topic kafkaproto.TopicID, indexes ...int32) []Partition {
	for _, i := range indexes {
		list = append(list, Partition{topic, i})
	}
	return list
}

// Has reports whether p is in the set.
func (s Set) Has(p Partition) bool {
	_, found := slices.BinarySearchFunc(s, p, compare)
	return found
}

// Filter returns the partitions for which keep is true.
func (s Set) Filter(keep func(Partition) bool) Set {
	var out Set
	for _, p := range s {
		if keep(p) {
			out = append(out, p)
		}
	}
	return out
}

// Minus returns the partitions that are not in other.
func (s Set) Minus(other Set) Set { return s.Filter(func(p Partition) bool { return !other.Has(p) }) }

// Union returns the partitions that are in either set.
func (s Set) Union(other Set) Set { return NewSet(slices.Concat(s, other)) }

// TopicPartitions are the partitions of one topic in a Set.
type TopicPartitions struct {
	ID      kafkaproto.TopicID
	Name    string // set only by Named
	Indexes []int32
}

// ByTopic groups the set by topic.
func (s Set) ByTopic() []TopicPartitions {
	var out []TopicPartitions
	for i, p := range s {
		if i == 0 || p.Topic != s[i-1].Topic {
			out = append(out, TopicPartitions{ID: p.Topic})
		}
		last := &out[len(out)-1]
		last.Indexes = append(last.Indexes, p.Index)
	}
	return out
}

// Named is ByTopic with topic names. It omits deleted topics.
func (s Set) Named(topics shard.Topics) []TopicPartitions {
	var out []TopicPartitions
	for _, t := range s.ByTopic() {
		if name, ok := topics.TopicName(t.ID); ok {
			t.Name = name
			out = append(out, t)
		}
	}
	return out
}

// Encode writes the set as Kafka's array of topic ID and partitions. Unless epochs is nil, tag 0 of each topic holds
// the epoch of each partition.
func (s Set) Encode(w *wire.Writer, epochs map[Partition]int32) {
	wire.WriteArray(w, s.ByTopic(), func(t TopicPartitions) {
		w.UUID(t.ID)
		w.Int32s(t.Indexes)
		if epochs == nil {
			w.Tags()
			return
		}
		w.Tags(func(tag *wire.Writer) {
			wire.WriteArray(tag, t.Indexes, func(i int32) { tag.Int32(epochs[Partition{t.ID, i}]) })
		})
	})
}

// DecodeSet reads what Encode wrote, and adds any partition epochs to epochs unless it is nil.
func DecodeSet(r *wire.Reader, epochs map[Partition]int32) Set {
	var list []Partition
	for n := r.Array(1); n > 0 && r.Err() == nil; n-- {
		id, indexes := r.UUID(), r.Int32s()
		list = Append(list, id, indexes...)
		r.Tags(func(tag int, value []byte) {
			if tag != 0 || epochs == nil {
				return
			}
			if all := wire.NewFlexibleReader(value).Int32s(); len(all) == len(indexes) {
				for i, epoch := range all {
					epochs[Partition{id, indexes[i]}] = epoch
				}
			}
		})
	}
	return NewSet(list)
}

// SortedNames returns a sorted copy of topic names without duplicates.
func SortedNames(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// Counts is a multiset. It holds no key with a count of zero.
type Counts[K comparable] map[K]int

// Add changes the count of each key by delta.
func (c Counts[K]) Add(delta int, keys ...K) {
	for _, k := range keys {
		if c[k] += delta; c[k] == 0 {
			delete(c, k)
		}
	}
}
