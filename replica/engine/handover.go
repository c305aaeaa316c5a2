package engine

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// departure is what a leader needs to stop without losing an acknowledged record.
type departure struct {
	// wanted is true from a shutdown's request for a transfer until the partition's turn.
	wanted atomic.Bool
	// begun stays true from a shutdown's first attempt at a transfer on.
	begun atomic.Bool
	// closed rejects writes until the role changes. Raft abandons a transfer after a second, and the writes before the next
	// attempt would keep a slow successor behind.
	closed atomic.Bool
	// acknowledged is the offset after the last batch with AppendOptions.Acknowledged.
	acknowledged atomic.Int64
	// unfit holds the ids of the unfit followers. A stop cannot take the group's lock, whose holder may wait for the disk.
	unfit atomic.Pointer[[]uint64]
}

// HandOver transfers the leadership of this broker's Raft groups, a few at a time, and returns how many it still leads.
// It skips groups whose other voters are down, stopping, lost or offline. Each call retries the transfers that have failed.
// In controlled shutdown the count includes two-replica partitions that still need this broker's vote.
// After PrepareStop, a partition accepts no writes from the first attempt on. It also counts during the election that
// follows, because this broker may win that.
// It neither transfers nor counts the partitions for which keep returns true.
func (e *Engine) HandOver(keep func(*Partition) bool) int {
	n := 0
	for _, p := range e.All() {
		r := p.rep.Load()
		if r == nil {
			continue
		}
		if r.awaitsDemotion() {
			n++
		}

		switch lead := r.lead.Load(); {
		case lead.Leading && r.stayingVoters() > 0 && !keep(p):
			n++
			r.departure.wanted.Store(true)
			e.inTurn(r)
		case lead.Leader == noNode && r.departure.begun.Load() && r.canElectSuccessor():
			n++
		}
	}
	return n
}

// beginDeparture follows a transfer during a shutdown. The metadata log stays open, because the shutdown itself writes to it.
func (r *replicated) beginDeparture() {
	stopping := r.e.admitter.stopping.Load()
	r.departure.begun.Store(stopping)
	r.departure.closed.Store(stopping && !r.managed)
}

// yieldsFirstElection reports whether a partition is new on a stopping broker, whose transfers may have ended already.
func (r *replicated) yieldsFirstElection() bool {
	return r.e.admitter.stopping.Load() && r.g.Role().Term == 0
}

// Unreplicated counts the partitions with uncommitted records of AppendOptions.Acknowledged: those that this broker leads,
// closed for a transfer or still open, and those without a leader. Another leader has already decided on its records.
// A partition counts as open during an election that can succeed, because that ends each transfer.
func (e *Engine) Unreplicated() (closed, open, leaderless int) {
	for _, p := range e.All() {
		r := p.rep.Load()
		if r == nil {
			continue
		}

		end := min(kafkaproto.Offset(r.departure.acknowledged.Load()), p.LogEnd())
		switch lead := r.lead.Load(); {
		case end <= p.HighWatermark():
		case lead.Leading && r.departure.closed.Load():
			closed++
		case lead.Leading, lead.Leader == noNode && r.canElectSuccessor():
			open++
		case lead.Leader == noNode:
			leaderless++
		}
	}
	return closed, open, leaderless
}

// canElectSuccessor reports whether this replica and the staying ones are a majority of the voters.
func (r *replicated) canElectSuccessor() bool {
	staying := r.stayingVoters()
	return staying > 0 && staying+1 > int(r.seats.Load())/2 && r.p.Offline() == nil && !r.p.Stalled()
}

// stayingVoters counts the other voters that are neither lost nor known to be offline, and whose brokers keep running.
func (r *replicated) stayingVoters() int {
	voters := *r.voters.Load()
	unfit := r.departure.unfit.Load()

	staying := 0
	for _, peer := range *r.peers.Load() { // It omits lost replicas.
		offline := unfit != nil && slices.Contains(*unfit, peer.ID)
		if !offline && slices.Contains(voters, peer.Node) && r.e.lives(peer.Node) && !r.e.isStopping(peer.Node) {
			staying++
		}
	}
	return staying
}

// publishUnfit follows each change of followerState.unfit. The caller holds mu.
func (r *replicated) publishUnfit() {
	var ids []uint64
	for _, f := range r.followers {
		if f.unfit {
			ids = append(ids, f.id)
		}
	}
	r.departure.unfit.Store(&ids)
}

// StopDelay returns how long a write now takes to become durable, or 0 unless a broker is in controlled shutdown.
// A transfer of leadership takes several of those.
func (e *Engine) StopDelay() time.Duration {
	nodes := e.stopping.Load()
	announced := nodes != nil && len(*nodes) > 0
	if !announced && !e.admitter.stopping.Load() { // The announcement waits behind the same backlog.
		return 0
	}
	return max(time.Duration(e.disk.syncTime.Load()), e.admitter.backlog())
}
