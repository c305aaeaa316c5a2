package producer

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// The heap of a producer in each form, and of a verification, with its part of a map.
const (
	entryBytes        = 208
	packedBytes       = 56 // without the encoding
	verificationBytes = 72
)

// unpackedIdle is how many idle producers may stay unpacked, beyond the number of those that are not idle.
const unpackedIdle = 8

// packed is an idle entry as varints: active, payer, epoch, coordEp, timestamp and then the batches. Times and offsets
// are differences. It is about a third of the entry's size, and is never stored.
type packed string

func (p packed) bytes() int64 { return packedBytes + int64(len(p)) }

func (e *entry) pack() packed {
	b := make([]byte, 0, 128)
	put := func(numbers ...int64) {
		for _, n := range numbers {
			b = binary.AppendVarint(b, n)
		}
	}
	put(e.active, int64(e.payer), int64(e.epoch), int64(e.coordEp), e.timestamp-e.active)
	var offset kafkaproto.Offset
	for _, r := range e.batches[:e.n] {
		put(int64(r.lastSeq), int64(r.delta), int64(r.lastOffset-offset), r.timestamp-e.timestamp)
		offset = r.lastOffset
	}
	return packed(b)
}

func (p *packed) next() int64 {
	n, size := binary.Varint([]byte((*p)[:min(len(*p), binary.MaxVarintLen64)]))
	*p = (*p)[size:]
	return n
}

func (p packed) unpack() (e entry) {
	e.active, e.payer = p.next(), int32(p.next())
	e.epoch, e.coordEp, e.timestamp, e.txnFirst = kafkaproto.ProducerEpoch(p.next()), int32(p.next()), p.next()+e.active, -1
	for offset := kafkaproto.Offset(0); p != ""; {
		r := retained{lastSeq: int32(p.next()), delta: int32(p.next())}
		offset += kafkaproto.Offset(p.next())
		r.lastOffset, r.timestamp = offset, p.next()+e.timestamp
		e.push(r)
	}
	return e
}

// get returns a copy of a producer in either form. An unknown one has the empty view.
func (s *State) get(id kafkaproto.ProducerID) (entry, bool) {
	if e := s.producers[id]; e != nil {
		return *e, true
	}
	if p, ok := s.packed.get(id); ok {
		return p.unpack(), true
	}
	return entry{view: emptyView()}, false
}

func (s *State) has(id kafkaproto.ProducerID) bool {
	_, isPacked := s.packed.get(id)
	return isPacked || s.producers[id] != nil
}

// put adds a producer, or replaces its packed form. It may pack the others.
func (s *State) put(id kafkaproto.ProducerID, e entry) *entry {
	if len(s.producers) >= s.packAt+unpackedIdle {
		s.packIdle()
	}
	s.charge(e.payer, entryBytes)
	if p, ok := s.packed.get(id); ok {
		s.packed.remove(id)
		s.charge(e.payer, -p.bytes())
	}
	s.producers[id] = &e
	return &e
}

// packIdle packs the producers without a pending batch or an open transaction, and releases an empty pending list.
func (s *State) packIdle() {
	busy := make(map[kafkaproto.ProducerID]*entry) // a map never shrinks
	for id, e := range s.producers {
		if !e.idle() {
			busy[id] = e
			continue
		}
		p := e.pack()
		s.packed.add(id, p)
		s.charge(e.payer, p.bytes()-entryBytes)
	}
	s.producers, s.packAt = busy, 2*len(busy)
	if s.head == len(s.pending) {
		s.pending, s.head = nil, 0
	}
}

// idleProducer identifies a producer between two of its writes.
type idleProducer struct {
	id    kafkaproto.ProducerID
	state packed
}

// removeIdle packs the idle producers, removes the expired ones, and returns their number.
func (s *State) removeIdle(pause func(), expired func(kafkaproto.ProducerID, packed) bool) (removed int) {
	if len(s.producers) > 0 || cap(s.pending) > 0 {
		s.packIdle()
	}

	s.packed.removeIf(func(id kafkaproto.ProducerID, p packed) bool {
		if !expired(id, p) {
			return false
		}
		s.charge(p.unpack().payer, -p.bytes())
		s.forgotten.add(id)
		removed++
		return true
	}, pause)
	return removed
}

func (s *State) ids() []kafkaproto.ProducerID {
	ids := slices.AppendSeq(make([]kafkaproto.ProducerID, 0, s.Len()), maps.Keys(s.producers))
	for _, shard := range s.packed.shards {
		ids = slices.AppendSeq(ids, maps.Keys(shard.producers))
	}
	slices.Sort(ids)
	return ids
}
