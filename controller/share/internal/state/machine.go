package state

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/capacity"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// maxPartitions bounds the share partitions of one shard.
const maxPartitions = 100_000

type effects = coord.Effects[Response]

// stored is the state of one share partition. It has pages without a head only after an interrupted deletion.
type stored struct {
	head  *Head
	pages map[kafkaproto.Offset][]byte
}

// Machine is one shard of the share coordinator. It implements coord.Machine.
type Machine struct {
	groups     map[string]map[kafkaproto.PartitionID]stored
	partitions int
	lastEpoch  int64
}

// NewMachine returns an empty shard.
func NewMachine() *Machine {
	return &Machine{groups: make(map[string]map[kafkaproto.PartitionID]stored)}
}

// Heads yields every share partition, in no particular order.
func (m *Machine) Heads() iter.Seq2[Key, Head] {
	return func(yield func(Key, Head) bool) {
		for group, all := range m.groups {
			for id, s := range all {
				if s.head != nil && !yield(Key{group, id}, *s.head) {
					return
				}
			}
		}
	}
}

// Capacity returns the use of maxPartitions.
func (m *Machine) Capacity() capacity.Use {
	use := capacity.Use{Limit: capacity.StoredSharePartitions, Used: int64(m.partitions), Max: maxPartitions}
	if use.Near() {
		groups := capacity.Tally{}
		for group, all := range m.groups {
			groups[group] = int64(len(all))
		}
		use.Group, _ = groups.Largest()
	}
	return use
}

func (m *Machine) get(k Key) stored { return m.groups[k.Group][k.ID] }

// Step handles one request.
func (m *Machine) Step(now coord.Now, to coord.Ticket, r Request, e *effects) {
	var resp Response
	written := len(e.Entries)
	switch r.Op {
	case Open, Create, Reset:
		resp.Head, resp.Err = m.beginEpoch(now, &r, e)
	case ReadPages:
		resp = m.readPages(&r)
	case WritePages, Write:
		resp.Err = m.write(&r, e)
	case List:
		resp = m.list(r.Key, r.Head.Partitions == 1)
	case Delete:
		resp.Err = m.delete(r.Key, e)
	default:
		resp.Err = kafkaproto.Faultf(kerr.InvalidRequest, "unknown share state operation %d", r.Op)
	}
	if len(e.Entries) > written { // the commit proves that this broker is still the coordinator
		e.Reply(to, resp)
	} else {
		e.ReplyCurrent(to, resp)
	}
}

func (m *Machine) beginEpoch(now coord.Now, r *Request, e *effects) (Head, error) {
	var head Head
	switch old := m.get(r.Key).head; {
	case old == nil && r.Op == Open:
		return Head{}, ErrNoState
	case old == nil && m.partitions >= maxPartitions:
		return Head{}, kafkaproto.Faultf(kerr.PolicyViolation,
			"this share coordinator shard already holds %d share partitions; delete unused share groups", maxPartitions)
	case old == nil || r.Op == Reset:
		head = m.initialHead(r)
	case r.Head.LeaderEpoch < old.LeaderEpoch:
		return Head{}, kafkaproto.Faultf(kerr.FencedLeaderEpoch, "leader epoch %d is below %d", r.Head.LeaderEpoch, old.LeaderEpoch)
	default:
		head = *old
	}
	// The clock keeps epochs unique after compaction has removed a deleted state.
	head.StateEpoch, head.LeaderEpoch = max(m.lastEpoch+1, now.Wall), r.Head.LeaderEpoch
	e.Write(m.putHead(r.Key, new(head)))
	m.deletePages(r.Key, head.Paged, e)
	head.Sequence = max(head.Sequence, 0)
	return head, nil
}

// initialHead returns an empty state. As in Kafka, a partition that was added to a topic which the group already
// consumes starts at offset 0, so that the group misses none of its records.
func (m *Machine) initialHead(r *Request) Head {
	head := Head{Progress: Progress{Start: r.Head.Start, End: r.Head.Start}, Partitions: r.Head.Partitions}
	head.Sequence = min(r.Head.Sequence, 0)
	for id, sibling := range m.groups[r.Group] {
		if id.Topic == r.ID.Topic && sibling.head != nil { // all siblings have the same count
			if head.Partitions = sibling.head.Partitions; r.Op == Create && r.ID.Partition >= head.Partitions {
				head.Progress = Progress{}
			}
			break
		}
	}
	return head
}

func (m *Machine) checkEpoch(r *Request) error {
	if head := m.get(r.Key).head; head == nil || head.StateEpoch != r.Head.StateEpoch {
		return kafkaproto.Faultf(kerr.FencedStateEpoch, "the share partition was reset, deleted or opened by another leader")
	}
	return nil
}

func (m *Machine) readPages(r *Request) Response {
	if err := m.checkEpoch(r); err != nil {
		return Response{Err: err}
	}
	var all []Page
	s := m.get(r.Key)
	for _, base := range s.pagesFrom(r.Head.Start) {
		all = append(all, Page{base, s.pages[base]})
	}
	part, rest := SplitPages(all)
	return Response{Pages: part, More: len(rest) > 0}
}

func (s stored) pagesFrom(from kafkaproto.Offset) []kafkaproto.Offset {
	bases := slices.DeleteFunc(slices.Collect(maps.Keys(s.pages)), func(base kafkaproto.Offset) bool { return base < from })
	slices.Sort(bases)
	return bases
}

func (m *Machine) write(r *Request, e *effects) error {
	if err := m.checkEpoch(r); err != nil || r.Head.Sequence <= max(m.get(r.Key).head.Sequence, 0) {
		return err
	}
	for _, p := range r.Pages {
		e.WriteRelaxed(m.putPage(r.Key, p))
	}
	if r.Op == Write {
		head := *m.get(r.Key).head
		head.Sequence, head.Progress = r.Head.Sequence, r.Head.Progress
		e.WriteRelaxed(m.putHead(r.Key, &head))
	}
	return nil
}

func (m *Machine) sortedIDs(group string) []kafkaproto.PartitionID {
	return slices.SortedFunc(maps.Keys(m.groups[group]), CompareIDs)
}

func (m *Machine) list(after Key, onlyNext bool) (resp Response) {
	ids := []kafkaproto.PartitionID{{Topic: after.ID.Topic, Partition: after.ID.Partition + 1}}
	if !onlyNext {
		ids = m.sortedIDs(after.Group)
	}
	for _, id := range ids {
		head := m.get(Key{after.Group, id}).head
		if head == nil || CompareIDs(id, after.ID) <= 0 {
			continue
		}
		if resp.More = len(resp.Entries) == maxEntries; resp.More {
			break
		}
		entry := Entry{id, *head}
		entry.Runs = nil
		resp.Entries = append(resp.Entries, entry)
	}
	return resp
}

func (m *Machine) delete(of Key, e *effects) error {
	var err error = ErrNoState
	for _, id := range m.sortedIDs(of.Group) {
		if of.ID.Topic.IsZero() || id.Topic == of.ID.Topic {
			e.Write(m.putHead(Key{of.Group, id}, nil))
			m.deletePages(Key{of.Group, id}, 0, e)
			err = nil
		}
	}
	return err
}

func (m *Machine) deletePages(k Key, from kafkaproto.Offset, e *effects) {
	for _, base := range m.get(k).pagesFrom(from) {
		e.Write(m.putPage(k, Page{Base: base}))
	}
}

// putHead applies a head, or its deletion, and returns the record for it.
func (m *Machine) putHead(k Key, head *Head) coord.Record {
	m.applyHead(k, head)
	r := coord.Record{Key: k.appendTo(versioned(headKey))}
	if head != nil {
		r.Value = head.appendTo(versioned(valueVersion))
	}
	return r
}

// putPage applies a page and returns the record for it.
func (m *Machine) putPage(k Key, p Page) coord.Record {
	m.applyPage(k, p)
	r := coord.Record{Key: kbin.AppendVarlong(k.appendTo(versioned(pageKey)), int64(p.Base))}
	if len(p.Runs) > 0 {
		r.Value = kbin.AppendCompactBytes(versioned(valueVersion), p.Runs)
	}
	return r
}

func (m *Machine) applyHead(k Key, head *Head) {
	if head != nil {
		m.lastEpoch = max(m.lastEpoch, head.StateEpoch)
	}
	m.set(k, stored{head, m.get(k).pages})
}

func (m *Machine) applyPage(k Key, p Page) {
	s := m.get(k)
	switch {
	case len(p.Runs) == 0:
		delete(s.pages, p.Base)
	case s.pages == nil:
		s.pages = map[kafkaproto.Offset][]byte{p.Base: p.Runs}
	default:
		s.pages[p.Base] = p.Runs
	}
	m.set(k, s)
}

func (m *Machine) set(k Key, s stored) {
	all := m.groups[k.Group]
	if all == nil {
		all = make(map[kafkaproto.PartitionID]stored)
		m.groups[k.Group] = all
	}
	if len(s.pages) == 0 {
		s.pages = nil
	}
	m.partitions -= len(all)
	if all[k.ID] = s; s.head == nil && s.pages == nil {
		delete(all, k.ID)
	}
	if m.partitions += len(all); len(all) == 0 {
		delete(m.groups, k.Group)
	}
}

// Apply replays a record.
func (m *Machine) Apply(r *coord.Record) error {
	var head *Head
	var page Page
	key, value := newDecoder(r.Key), newDecoder(r.Value)
	kind, k := key.Int16(), key.key()
	if kind == pageKey {
		page.Base = key.offset()
	} else if kind != headKey {
		return fmt.Errorf("unknown share state key version %d", kind)
	}
	if err := key.finish(); err != nil {
		return fmt.Errorf("decode share state key: %w", err)
	}
	if r.Value != nil {
		if value.version(); kind == headKey {
			head = new(value.head())
		} else {
			page.Runs = value.bytes()
		}
	}
	switch err := value.finish(); {
	case err != nil:
		return fmt.Errorf("decode share state value: %w", err)
	case kind == headKey:
		m.applyHead(k, head)
	default:
		m.applyPage(k, page)
	}
	return nil
}

// ForeignKey implements coord.KeyClassifier.
func (*Machine) ForeignKey(key []byte) bool {
	version, ok := coord.VersionOf(key)
	return !ok || version < headKey
}

// ApplyMarker does nothing: share state is not transactional.
func (*Machine) ApplyMarker(coord.Marker) {}

// Loaded skips epochs if the stored ones are ahead of the clock, which then cannot keep those of deleted states from
// recurring. Epochs are only compared for equality, so it suffices that each load skips another distance.
func (m *Machine) Loaded(now coord.Now) {
	if m.lastEpoch > now.Wall+clock.MaxSkew.Milliseconds() {
		m.lastEpoch += int64(uint32(now.Wall))
	}
}

// Tick does nothing.
func (*Machine) Tick(coord.Now, *effects) {}

// Deadline returns coord.Never: the machine has no timers.
func (*Machine) Deadline() int64 { return coord.Never }
