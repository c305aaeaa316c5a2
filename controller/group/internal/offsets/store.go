package offsets

import (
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
	id      string
	offsets map[string]map[int32]*offset
	txns    map[kafkaproto.ProducerID]map[Key]*offset // pending commits of open transactions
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
	for _, h := range r.Headers {
		if h.Key == leaderEpochHeader && len(h.Value) == 4 {
			v.Proof = kafkaproto.LeaderEpoch(binary.BigEndian.Uint32(h.Value))
		}
	}
	s.applyOffset(k, &v, r.Producer)
	s.env.Charges.Restore(usage.Offset, k.thing(), len(v.Metadata), r.Headers)
	return nil
}

func (k Key) thing() usage.Thing {
	return usage.Thing{ID: k.Group, Name: k.Topic, Partition: k.Partition}
}

func (k Key) pendingThing(id kafkaproto.ProducerID) usage.Thing {
	return usage.Thing{ID: k.Group, Name: k.Topic, Partition: k.Partition, Producer: id}
}

// Charge admits a commit of an offset with its metadata, in the transaction of p if that is set. The caller must write it.
func (s *Store) Charge(u *usage.User, k Key, metadata string, p *coord.Producer) error {
	if u == nil {
		return nil
	}
	old, payload := s.Committed(k), len(metadata)
	if old != nil && payload <= len(old.Metadata) {
		payload = 0 // it takes no more memory, even if it was stored without a charge
	}
	exists := old != nil || s.IsPending(k)
	err := s.env.Charges.Charge(u, usage.Offset, k.thing(), payload, exists)
	if err == nil && p != nil { // every transaction keeps its own copy
		if err = s.env.Charges.Charge(u, usage.Uncommitted, k.pendingThing(p.ID), len(metadata), false); err != nil && !exists {
			s.env.Charges.Free(usage.Offset, k.thing())
		}
	}
	return err
}

func (s *Store) forget(g *group) {
	if len(g.offsets) == 0 && len(g.txns) == 0 {
		delete(s.groups, g.id)
	}
}

// offset is a committed offset in memory.
type offset struct {
	Value
	seq uint64 // order of application, which is that of the log
}

// put keeps an offset.
func (g *group) put(topic string, partition int32, o *offset) {
	if g.offsets == nil {
		g.offsets = make(map[string]map[int32]*offset)
	}
	t := g.offsets[topic]
	if t == nil {
		t = make(map[int32]*offset)
		g.offsets[topic] = t
	}
	t[partition] = o
}

func (g *group) drop(topic string, partition int32) {
	t := g.offsets[topic]
	delete(t, partition)
	if len(t) == 0 {
		delete(g.offsets, topic)
	}
}

// hasPending reports whether an open transaction has committed an offset for the partition.
func (g *group) hasPending(k Key) bool {
	for _, pending := range g.txns {
		if pending[k] != nil {
			return true
		}
	}
	return false
}

// applyOffset applies an offset record; v nil is a tombstone, p the transaction it belongs to.
func (s *Store) applyOffset(k Key, v *Value, p *coord.Producer) {
	if v == nil {
		g := s.groups[k.Group]
		if g == nil {
			return
		}
		g.drop(k.Topic, k.Partition)
		s.env.Charges.Free(usage.Offset, k.thing())
		for id, pending := range g.txns {
			delete(pending, k)
			s.env.Charges.Free(usage.Uncommitted, k.pendingThing(id))
			if len(pending) == 0 {
				s.closeTxn(g, id)
			}
		}
		s.forget(g)
		return
	}
	s.seq++
	o := &offset{Value: *v, seq: s.seq}
	g := s.groups[k.Group]
	if g == nil {
		g = &group{id: k.Group}
		s.groups[k.Group] = g
	}
	if p == nil {
		g.put(k.Topic, k.Partition, o)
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
	g.txns[p.ID][k] = o
}

func (s *Store) closeTxn(g *group, id kafkaproto.ProducerID) {
	delete(g.txns, id)
	delete(s.byTxn[id], g.id)
	if len(s.byTxn[id]) == 0 {
		delete(s.byTxn, id)
	}
}

// ApplyMarker ends a transaction: the pending offsets of a transaction count, or never did.
// An offset that was committed without a transaction after a pending one was written stays.
func (s *Store) ApplyMarker(mk coord.Marker) {
	for _, g := range s.byTxn[mk.Producer.ID] {
		pending := g.txns[mk.Producer.ID]
		s.closeTxn(g, mk.Producer.ID)
		for k, o := range pending {
			s.env.Charges.Free(usage.Uncommitted, k.pendingThing(mk.Producer.ID))
			old := g.offsets[k.Topic][k.Partition]
			if mk.Commit && (old == nil || old.seq < o.seq) {
				g.put(k.Topic, k.Partition, o)
			} else if old == nil && !g.hasPending(k) {
				s.env.Charges.Free(usage.Offset, k.thing())
			}
		}
		s.forget(g)
	}
}

// keys lists the partitions with a committed or pending offset, sorted; those of one topic, or of
// all for "".
func (g *group) keys(topic string) []Key {
	set := make(map[Key]bool)
	for t, ps := range g.offsets {
		if topic != "" && t != topic {
			continue
		}
		for p := range ps {
			set[Key{g.id, t, p}] = true
		}
	}
	for _, pending := range g.txns {
		for k := range pending {
			if topic == "" || k.Topic == topic {
				set[k] = true
			}
		}
	}
	keys := make([]Key, 0, len(set))
	for k := range set {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b Key) int {
		if a.Topic != b.Topic {
			if a.Topic < b.Topic {
				return -1
			}
			return 1
		}
		return int(a.Partition) - int(b.Partition)
	})
	return keys
}

// topicIDOf gives the topic id that the newest offset for k was committed with.
func (g *group) topicIDOf(k Key) kafkaproto.TopicID {
	newest := g.offsets[k.Topic][k.Partition]
	for _, pending := range g.txns {
		if o := pending[k]; o != nil && (newest == nil || newest.seq < o.seq) {
			newest = o
		}
	}
	if newest == nil {
		return kafkaproto.TopicID{}
	}
	return newest.TopicID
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
		if v.Proof > 0 {
			r.Headers = append(r.Headers, batch.RecordHeader{Key: leaderEpochHeader, Value: binary.BigEndian.AppendUint32(nil, uint32(v.Proof))})
		}
		r.Headers = append(r.Headers, s.env.Charges.Headers(usage.Offset, k.thing())...)
	}
	s.applyOffset(k, v, p)
	s.env.Out.Write(r)
}
