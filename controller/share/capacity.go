package share

import (
	"context"
	"fmt"

	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto/capacity"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// Capacity reports the limits of queues on this broker. u has the limits of a user. It waits for each shard's turn.
func (s *Service) Capacity(ctx context.Context, u *usage.User, sink capacity.Sink) {
	s.sessions.capacity(u, s.o.Config.Broker().Share.MaxSessions, sink)
	s.partitions.capacity(u, sink)
	sink(s.partitions.memoryUse())
	for _, p := range s.partitions.all() {
		sink(p.waitingUse())
	}

	shards := s.coordinator.shards
	for _, n := range shards.Shards() {
		use, err := task.Await(ctx, func(done func(capacity.Use, error)) {
			var use capacity.Use
			shards.Inspect(n, func(m stateMachine) { use = m.(*state.Machine).Capacity() }, func(bool) { done(use, nil) })
		})
		if err == nil && use.Used > 0 {
			sink(use)
		}
	}
}

func (ss *sessions) capacity(u *usage.User, limit int, sink capacity.Sink) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	ss.charges.Ledger.Capacity(u.InTable(limit), sink)

	use := capacity.Use{Limit: capacity.ShareSessions, Used: int64(len(ss.byKey)), Max: int64(limit)}
	if use.Near() {
		groups := capacity.Tally{}
		for key := range ss.byKey {
			groups[key.group]++
		}
		use.Group, _ = groups.Largest()
	}
	sink(use)
}

func (ps *partitions) capacity(u *usage.User, sink capacity.Sink) {
	ps.mu.RLock()
	defer ps.mu.RUnlock()
	ps.charges.Ledger.Capacity(u.InTable(maxOpenPartitions), sink)

	use := capacity.Use{Limit: capacity.SharePartitions, Used: int64(ps.count), Max: maxOpenPartitions}
	if use.Near() {
		groups := capacity.Tally{}
		for group, open := range ps.byGroup {
			groups[group] = int64(len(open))
		}
		use.Group, _ = groups.Largest()
	}
	sink(use)
}

func (ps *partitions) memoryUse() capacity.Use {
	use := capacity.Use{Limit: capacity.QueueMemory, Used: ps.bytes.Load(), Max: int64(memory.MaxDecoded())}
	if use.Near() {
		groups := capacity.Tally{}
		for _, p := range ps.all() {
			p.mu.Lock()
			groups[p.key.Group] += int64(p.bytes)
			p.mu.Unlock()
		}
		use.Group, _ = groups.Largest()
	}
	return use
}

func (p *partition) waitingUse() capacity.Use {
	p.mu.Lock()
	defer p.mu.Unlock()

	use := capacity.Use{Limit: capacity.QueueWaiting, Max: maxBlocked, Group: p.key.Group}
	if p.window != nil {
		use.Used = int64(p.window.Stats().Blocked)
	}
	if use.Near() {
		use.Topic = fmt.Sprintf("%s/%d", p.topic, p.key.ID.Partition)
	}
	return use
}
