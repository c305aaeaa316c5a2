package share

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
)

// maxOpenPartitions bounds the share partitions that one broker leads.
const maxOpenPartitions = 100_000

var errStopping = kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker is shutting down")

// partitions is the share partitions that are open on this broker.
type partitions struct {
	bytes  atomic.Int64 // of all windows
	cached atomic.Int64 // bytes that all readers keep

	mu      sync.RWMutex
	byGroup map[string]map[kafkaproto.PartitionID]*partition
	count   int
	closed  bool
	charges usage.Book
}

func thingOf(key state.Key) usage.Thing {
	return usage.Thing{ID: key.Group, Name: string(key.ID.Topic[:]), Partition: key.ID.Partition}
}

func (ps *partitions) get(key state.Key) *partition {
	ps.mu.RLock()
	defer ps.mu.RUnlock()
	return ps.byGroup[key.Group][key.ID]
}

// add returns p, or the partition that already has its key.
func (ps *partitions) add(p *partition, u *usage.User) (*partition, error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	switch existing := ps.byGroup[p.key.Group][p.key.ID]; {
	case existing != nil:
		return existing, nil
	case ps.closed:
		return nil, errStopping
	case ps.count >= maxOpenPartitions:
		return nil, kafkaproto.Faultf(kerr.PolicyViolation,
			"this broker already leads %d share partitions; delete unused share groups", maxOpenPartitions)
	case ps.byGroup == nil:
		ps.byGroup = make(map[string]map[kafkaproto.PartitionID]*partition)
	}
	if err := ps.charges.Charge(u.InTable(maxOpenPartitions), usage.SharePartition, thingOf(p.key), 0, false); err != nil {
		return nil, err
	}
	if ps.byGroup[p.key.Group] == nil {
		ps.byGroup[p.key.Group] = make(map[kafkaproto.PartitionID]*partition)
	}
	ps.byGroup[p.key.Group][p.key.ID] = p
	ps.count++
	return p, nil
}

func (ps *partitions) remove(key state.Key) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.count--
	ps.charges.Free(usage.SharePartition, thingOf(key))
	if delete(ps.byGroup[key.Group], key.ID); len(ps.byGroup[key.Group]) == 0 {
		delete(ps.byGroup, key.Group)
	}
}

func byKey(a, b *partition) int { return a.key.Compare(b.key) }

func (ps *partitions) ofGroup(group string) []*partition {
	ps.mu.RLock()
	defer ps.mu.RUnlock()
	return slices.SortedFunc(maps.Values(ps.byGroup[group]), byKey)
}

func (ps *partitions) all() (all []*partition) {
	ps.mu.RLock()
	for _, group := range ps.byGroup {
		all = slices.AppendSeq(all, maps.Values(group))
	}
	ps.mu.RUnlock()
	slices.SortFunc(all, byKey)
	return all
}

func (ps *partitions) close() []*partition {
	ps.mu.Lock()
	ps.closed = true
	ps.mu.Unlock()
	return ps.all()
}
