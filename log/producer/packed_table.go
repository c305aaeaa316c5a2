package producer

import (
	"maps"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// A table has one shard until it holds splitAt producers, and then 1<<shardBits.
const (
	splitAt   = 4096
	shardBits = 8
)

// packedTable holds the idle producers. Its shards are copied on write, so neither a clone nor a later write takes
// time for all producers. The zero value is empty.
type packedTable struct {
	shards []shard
	len    int
}

type shard struct {
	producers map[kafkaproto.ProducerID]packed
	shared    bool // with a clone
}

func (s *shard) writable() map[kafkaproto.ProducerID]packed {
	if s.shared {
		*s = shard{producers: maps.Clone(s.producers)}
	}
	if s.producers == nil {
		s.producers = make(map[kafkaproto.ProducerID]packed)
	}
	return s.producers
}

func (t *packedTable) shardOf(id kafkaproto.ProducerID) *shard {
	const goldenRatio = 0x9e3779b97f4a7c15 // Fibonacci hashing spreads ids of any stride
	hash := int(uint64(id) * goldenRatio >> (64 - shardBits))
	return &t.shards[hash&(len(t.shards)-1)]
}

func (t *packedTable) get(id kafkaproto.ProducerID) (packed, bool) {
	if t.len == 0 {
		return "", false
	}
	p, ok := t.shardOf(id).producers[id]
	return p, ok
}

// add is for a producer that is not in the table.
func (t *packedTable) add(id kafkaproto.ProducerID, p packed) {
	switch {
	case t.shards == nil:
		t.shards = make([]shard, 1)
	case len(t.shards) == 1 && t.len >= splitAt:
		all := t.shards[0].producers
		*t = packedTable{shards: make([]shard, 1<<shardBits)}
		for id, p := range all {
			t.add(id, p)
		}
	}

	t.shardOf(id).writable()[id] = p
	t.len++
}

// remove is for a producer that is in the table.
func (t *packedTable) remove(id kafkaproto.ProducerID) {
	delete(t.shardOf(id).writable(), id)
	t.len--
}

// removeIf calls pause between shards. The table may change during a pause.
func (t *packedTable) removeIf(gone func(kafkaproto.ProducerID, packed) bool, pause func()) {
	for i := 0; i < len(t.shards); i++ {
		if i > 0 {
			pause()
		}

		s := &t.shards[i]
		before := len(s.producers)
		for id, p := range s.producers {
			if gone(id, p) {
				t.remove(id)
			}
		}
		if len(s.producers) < before-before/4 { // a map never shrinks
			s.producers = maps.Collect(maps.All(s.producers))
		}
	}
}

func (t *packedTable) clone() packedTable {
	for i := range t.shards {
		t.shards[i].shared = true
	}
	return packedTable{shards: slices.Clone(t.shards), len: t.len}
}
