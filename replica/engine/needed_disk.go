package engine

import (
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	// neededDiskEvery is how often the admitter looks at all partitions.
	neededDiskEvery = 5 * time.Second
	// inUseFor is how long a partition counts after a write. The first write to an idle one waits for the backlog.
	inUseFor = 5 * time.Minute
)

// neededDisk caches whether this broker has a partition in use that cannot commit without its disk. All partitions
// share the commit rounds, so a backlog with acks=0 would delay that partition's writes and elections.
type neededDisk struct {
	needed atomic.Bool
	dueAt  atomic.Int64 // monotonic
}

// refresh takes the engine's lock, so the caller must not hold the admitter's.
func (n *neededDisk) refresh(e *Engine) {
	now := e.clock.Steady()
	dueAt := time.Duration(n.dueAt.Load())
	if now < dueAt {
		return
	}

	needed := false
	for _, p := range e.All() {
		inUse := p.use.look(p.LogEnd(), dueAt-neededDiskEvery, now)
		needed = needed || (inUse && p.needsEveryVoter())
	}
	n.dueAt.Store(int64(now + neededDiskEvery))
	n.needed.Store(needed)
}

// logUse finds writes by comparing the log end between the admitter's looks, which costs a write nothing.
type logUse struct {
	end   kafkaproto.Offset
	until time.Duration // monotonic
}

// look reports whether the log is in use. The admitter rests without heavy writers, so a write since the previous look
// may be days old. It then counts only until the next look.
func (u *logUse) look(end kafkaproto.Offset, previous, now time.Duration) bool {
	if end != u.end {
		u.end = end
		u.until = max(previous+inUseFor, now+neededDiskEvery)
	}
	return now < u.until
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
