package engine

import (
	"slices"
	"sync/atomic"
	"time"
)

// neededDiskEvery is how often the admitter looks at all partitions.
const neededDiskEvery = 5 * time.Second

// neededDisk caches whether this broker has a partition that cannot commit without its disk. All partitions share the
// commit rounds, so a backlog with acks=0 would delay that partition's writes and elections.
type neededDisk struct {
	needed atomic.Bool
	dueAt  atomic.Int64 // monotonic
}

// refresh takes the engine's lock, so the caller must not hold the admitter's.
func (n *neededDisk) refresh(e *Engine) {
	now := e.clock.Steady()
	if now < time.Duration(n.dueAt.Load()) {
		return
	}

	n.dueAt.Store(int64(now + neededDiskEvery))
	n.needed.Store(slices.ContainsFunc(e.All(), (*Partition).needsEveryVoter))
}

// needsEveryVoter holds for one or two replicas, and if min.insync.replicas is the replication factor.
func (p *Partition) needsEveryVoter() bool {
	r := p.rep.Load()
	if r == nil {
		return true
	}

	voters := int(r.voterCount()) // 0 on a new replica
	return voters > 0 && (voters <= 2 || voters <= r.minInSync())
}
