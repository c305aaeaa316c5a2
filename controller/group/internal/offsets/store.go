package offsets

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// Store holds the committed and pending offsets of one shard.
type Store struct {
	env    *shard.Env
	groups map[string]*group
	byTxn  map[kafkaproto.ProducerID]map[string]*group // groups with pending offsets of a producer
	seq    uint64                                      // counts applied offsets
}

// group holds at least one offset.
type group struct {
	id     string
	topics []*topic                                  // by name; with a committed or pending offset
	txns   map[kafkaproto.ProducerID]map[Key]*offset // pending commits of open transactions
}

// New returns an empty store.
func New(env *shard.Env) *Store {
	return &Store{env: env, groups: make(map[string]*group), byTxn: make(map[kafkaproto.ProducerID]map[string]*group)}
}

// Apply replays an offset record.
func (s *Store) Apply(r *coord.Record) error {
	k, err := DecodeKey(r.Key)
	if err != nil {
		return err
	}
	defer s.env.Replayed(k.Group, r, 0)
	if r.Value == nil {
		s.applyOffset(k, nil, nil)
		return nil
	}
	v, err := DecodeValue(r.Value)
	if err != nil {
		return fmt.Errorf("offset of group %q, %s-%d: %w", k.Group, k.Topic, k.Partition, err)
	}
	if id, ok := headerTopicID(r.Headers); ok {
		v.TopicID = id
	}
	v.Mirrored = slices.ContainsFunc(r.Headers, func(h batch.RecordHeader) bool { return h.Key == mirroredHeader })
	v.Start = slices.ContainsFunc(r.Headers, func(h batch.RecordHeader) bool { return h.Key == startHeader })
	for _, h := range r.Headers {
		if h.Key == leaderEpochHeader && len(h.Value) == 4 {
			v.Proof = kafkaproto.LeaderEpoch(binary.BigEndian.Uint32(h.Value))
		} else if h.Key == intactHeader && len(h.Value) == 4 {
			v.IntactThrough = kafkaproto.LeaderEpoch(binary.BigEndian.Uint32(h.Value))
		} else if h.Key == partitionsHeader && len(h.Value) == 4 {
			v.Partitions = int32(binary.BigEndian.Uint32(h.Value))
		}
	}
	bytes, _ := s.bytesWith(k, v.Metadata)
	s.env.Charges.Restore(usage.Offset, k.thing(), bytes, r.Headers)
	s.applyOffset(k, &v, r.Producer)
	return nil
}

// thing identifies the offsets of a group for one topic. A charge for each would take more memory than the offset.
func (k Key) thing() usage.Thing { return usage.Thing{ID: k.Group, Name: k.Topic} }

func (k Key) pendingThing(id kafkaproto.ProducerID) usage.Thing {
	return usage.Thing{ID: k.Group, Name: k.Topic, Partition: k.Partition, Producer: id}
}

// Charge admits a commit of an offset with its metadata, in the transaction of p if that is set. The caller must write it.
func (s *Store) Charge(u *usage.User, k Key, metadata string, p *coord.Producer) error {
	if u == nil {
		return nil
	}
	bytes, old := s.bytesWith(k, metadata)
	const ordinaryMetadata = 64 // An existing offset may take this much at any limit.
	ordinary := len(metadata) <= ordinaryMetadata || old != nil && len(metadata) <= len(old.metadata)
	err := s.env.Charges.ChargeTotal(u, usage.Offset, k.thing(), bytes, old != nil || s.IsPending(k), ordinary)
	if err == nil && p != nil { // every transaction keeps its own copy
		payload := len(metadata)
		if s.byTxn[p.ID][k.Group] == nil {
			payload += 960 // the maps of the transaction
		}
		if err = s.env.Charges.Charge(u, usage.Uncommitted, k.pendingThing(p.ID), payload, false); err != nil {
			s.settle(k)
		}
	}
	return err
}

// Reserve admits n more offsets without metadata in a topic. The caller must write at least one.
func (s *Store) Reserve(u *usage.User, group, topic string, n int) error {
	k := Key{Group: group, Topic: topic}
	return s.env.Charges.ChargeTotal(u, usage.Offset, k.thing(), s.Bytes(group, topic)+n*size(""), false, false)
}

// bytesWith returns at least what the topic of k takes once k has this metadata, and the committed offset of k or nil.
func (s *Store) bytesWith(k Key, metadata string) (int, *stored) {
	t := cmp.Or(s.topic(k), &topic{})
	if old, _ := t.find(k.Partition); old != nil {
		return t.bytes + max(0, size(metadata)-size(old.metadata)), old
	}
	return t.bytes + size(metadata), nil
}

func (s *Store) topic(k Key) *topic {
	if g := s.groups[k.Group]; g != nil {
		if i, ok := g.search(k.Topic); ok {
			return g.topics[i]
		}
	}
	return nil
}

func (g *group) search(name string) (int, bool) {
	return slices.BinarySearchFunc(g.topics, name, func(t *topic, name string) int { return cmp.Compare(t.name, name) })
}

// settle sets the charge for the topic of k to what it holds, and removes the topic and its group if they are empty.
func (s *Store) settle(k Key) {
	if t := s.topic(k); t != nil && t.bytes > 0 {
		s.env.Charges.Resize(usage.Offset, k.thing(), t.bytes)
		return
	}
	s.env.Charges.Free(usage.Offset, k.thing())
	if g := s.groups[k.Group]; s.topic(k) != nil {
		i, _ := g.search(k.Topic)
		if g.topics = remove(g.topics, i); len(g.topics) == 0 {
			delete(s.groups, g.id)
		}
	}
}

// offset is a pending offset, or one that is being applied.
type offset struct {
	Value
	seq uint64 // order of application, which is that of the log
}

// endPending removes the pending offset of a transaction, if there is one.
func (s *Store) endPending(g *group, id kafkaproto.ProducerID, k Key) {
	if o := g.txns[id][k]; o != nil {
		s.topic(k).bytes -= size(o.Metadata)
		s.env.Charges.Free(usage.Uncommitted, k.pendingThing(id))
		if delete(g.txns[id], k); len(g.txns[id]) == 0 {
			s.closeTxn(g, id)
		}
	}
}

// applyOffset applies an offset record; v nil is a tombstone, p the transaction it belongs to.
func (s *Store) applyOffset(k Key, v *Value, p *coord.Producer) {
	defer s.settle(k)
	g, t := s.groups[k.Group], s.topic(k)
	if v == nil {
		if t == nil {
			return
		}
		if old, i := t.find(k.Partition); old != nil {
			t.bytes -= size(old.metadata)
			t.offsets, t.widest = remove(t.offsets, i), nil
		}
		for id := range g.txns {
			s.endPending(g, id, k)
		}
		return
	}
	s.seq++
	if g == nil {
		g = &group{id: k.Group}
		s.groups[k.Group] = g
	}
	if t == nil {
		t = &topic{name: k.Topic}
		i, _ := g.search(k.Topic)
		g.topics = slices.Insert(g.topics, i, t)
	}
	if p == nil {
		t.put(k.Partition, &offset{*v, s.seq})
		return
	}
	if g.txns == nil {
		g.txns = make(map[kafkaproto.ProducerID]map[Key]*offset)
	}
	if g.txns[p.ID] == nil {
		g.txns[p.ID] = make(map[Key]*offset)
		if s.byTxn[p.ID] == nil {
			s.byTxn[p.ID] = make(map[string]*group)
		}
		s.byTxn[p.ID][g.id] = g
	}
	if old := g.txns[p.ID][k]; old != nil {
		t.bytes -= size(old.Metadata)
	}
	g.txns[p.ID][k], t.bytes = &offset{*v, s.seq}, t.bytes+size(v.Metadata)
}

func (s *Store) closeTxn(g *group, id kafkaproto.ProducerID) {
	if delete(g.txns, id); len(g.txns) == 0 {
		g.txns = nil
	}
	delete(s.byTxn[id], g.id)
	if len(s.byTxn[id]) == 0 {
		delete(s.byTxn, id)
	}
}

// ApplyMarker ends a transaction: the pending offsets of a transaction count, or never did.
// An offset that was committed without a transaction after a pending one was written stays.
func (s *Store) ApplyMarker(mk coord.Marker) {
	for _, g := range s.byTxn[mk.Producer.ID] {
		for k, o := range g.txns[mk.Producer.ID] {
			s.endPending(g, mk.Producer.ID, k)
			if old, _ := s.topic(k).find(k.Partition); mk.Commit && (old == nil || old.seq < o.seq) {
				s.topic(k).put(k.Partition, o)
			}
			s.settle(k)
		}
	}
}

// keys lists the partitions with a committed or pending offset, sorted; those of one topic, or of
// all for "".
func (g *group) keys(topic string) []Key {
	var keys []Key
	for _, t := range g.topics {
		if topic != "" && t.name != topic {
			continue
		}
		for i := range t.offsets {
			keys = append(keys, Key{g.id, t.name, t.offsets[i].partition})
		}
	}
	if len(g.txns) == 0 { // The committed offsets are stored in order.
		return keys
	}

	for _, pending := range g.txns {
		for k := range pending {
			if topic == "" || k.Topic == topic {
				keys = append(keys, k)
			}
		}
	}
	slices.SortFunc(keys, func(a, b Key) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return slices.Compact(keys)
}

// TopicID returns the topic ID of the newest offset for a key that Keys returned.
func (s *Store) TopicID(k Key) (id kafkaproto.TopicID) {
	var newest uint64
	if o, _ := s.topic(k).find(k.Partition); o != nil {
		id, newest = o.topicID, o.seq
	}
	for _, pending := range s.groups[k.Group].txns {
		if o := pending[k]; o != nil && newest < o.seq {
			id, newest = o.TopicID, o.seq
		}
	}
	return id
}

// Write writes and applies a committed offset; v nil removes it.
func (s *Store) Write(k Key, v *Value, p *coord.Producer) {
	r := coord.Record{Key: AppendKey(nil, k), Producer: p}
	if v != nil {
		r.Value = AppendValue(make([]byte, 0, 32+len(v.Metadata)), v)
		if !v.TopicID.IsZero() {
			r.Headers = []batch.RecordHeader{{Key: topicIDHeader, Value: slices.Clone(v.TopicID[:])}}
		}
		if v.Mirrored {
			r.Headers = append(r.Headers, batch.RecordHeader{Key: mirroredHeader})
		}
		if v.Start {
			r.Headers = append(r.Headers, batch.RecordHeader{Key: startHeader})
		}
		if v.Proof > 0 {
			r.Headers = append(r.Headers, batch.RecordHeader{Key: leaderEpochHeader, Value: binary.BigEndian.AppendUint32(nil, uint32(v.Proof))})
		}
		if v.IntactThrough > 0 {
			r.Headers = append(r.Headers, batch.RecordHeader{Key: intactHeader, Value: binary.BigEndian.AppendUint32(nil, uint32(v.IntactThrough))})
		}
		if v.Partitions > 0 {
			r.Headers = append(r.Headers, batch.RecordHeader{Key: partitionsHeader, Value: binary.BigEndian.AppendUint32(nil, uint32(v.Partitions))})
		}
		r.Headers = append(r.Headers, s.env.Charges.Headers(usage.Offset, k.thing())...)
	}
	s.applyOffset(k, v, p)
	s.env.Out.Write(r)
}
