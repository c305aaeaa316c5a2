package engine

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/iolock"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/internal/leadership"
	"github.com/sluicelog/sluice/replica/transport"
)

// A Raft group is blocked while a write holds its lock. Some writes include a sync: a truncation, and a batch that follows
// a non-data entry. The ticker acts for a blocked leader without taking that lock:
//
//	the disk is known to be slow ──► it sends the leader's heartbeats, for as long as such a write may take
//	one write hangs              ──► it wakes the followers, so that they elect another leader
//	another leader is elected    ──► it publishes the loss of leadership, and calls OnStranded once the disk is stalled

const (
	// blockedTicks is the number of missed ticks from which a group counts as blocked.
	blockedTicks = 3
	// syncsPerWrite is the number of syncs that a write may wait for, including one that is already running.
	syncsPerWrite = 3
	// slowestSync is the longest sync of a working disk.
	slowestSync = 5 * time.Second
)

// diskHealth is what the broker's disk probe has reported.
type diskHealth struct {
	syncTime atomic.Int64 // a time.Duration: the maximum of the recent syncs
	stalled  atomic.Bool
	suspect  atomic.Bool // a group has resigned while nothing showed that the disk was the cause

	hung    atomic.Bool  // the store is stalled although the probe succeeds
	slowFor atomic.Int32 // the ticks for which DiskSlow stays true
}

// hungAfter returns how long a write may block its group while the disk probe shows fast syncs.
func hungAfter(s *store.Store) time.Duration {
	if s.WALStats().Load.OwnDir != "" { // The probe does not time that volume.
		return syncsPerWrite * slowestSync
	}
	return slowestSync
}

// DiskSynced reports how long a sync of the disk probe took. Calls must not overlap.
func (e *Engine) DiskSynced(took time.Duration) {
	e.disk.syncTime.Store(max(int64(took), e.disk.syncTime.Load()/2))
	e.store.NoteProbe(took)
}

// DiskStalled reports whether the disk has stopped completing syncs, so that other brokers take over its partitions.
func (e *Engine) DiskStalled(stalled bool) {
	e.disk.stalled.Store(stalled)
	if stalled && slices.ContainsFunc(e.All(), (*Partition).deposedWithWaits) {
		e.stranded()
	}
}

// BrokerStalled reports that another broker is down because of its disk. Its leaders and notices are ignored until BrokerUp.
func (e *Engine) BrokerStalled(n kafkaproto.NodeID) {
	e.brokers.mu.Lock()
	defer e.brokers.mu.Unlock()
	if e.brokers.stalled == nil {
		e.brokers.stalled = make(map[kafkaproto.NodeID]bool)
	}
	e.brokers.stalled[n] = true
}

func (e *Engine) isStalled(n kafkaproto.NodeID) bool {
	e.brokers.mu.Lock()
	defer e.brokers.mu.Unlock()
	return e.brokers.stalled[n]
}

// delaysElection reports whether a message keeps its receiver waiting for the sender. A broker whose disk is stalled
// still sends these: its leaders would end every campaign against them, and its notices would prolong elections and
// leadership transfers.
func delaysElection(m *raftdata.Message) bool {
	return m.Type == raftdata.MsgApp || m.Type == raftdata.MsgHeartbeat || group.IsNotice(m)
}

// Stalled reports whether this replica cannot follow a leader because of its disk.
func (p *Partition) Stalled() bool {
	r := p.rep.Load()
	return r != nil && (r.resigned.Load() || r.e.disk.stalled.Load())
}

// deposedWithWaits reports whether a former leader has yet to learn the outcome of an append.
func (p *Partition) deposedWithWaits() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.mu.waits) > 0 && !p.Leadership().Leading
}

// groupLock is the lock of a Raft group. Workers do not wait for it, or one blocked group would occupy all of them.
type groupLock struct {
	iolock.Mutex
	r       *replicated
	skipped atomic.Bool // a worker found the lock held
}

// lockOrSkip takes the lock if it is free. Otherwise Unlock schedules the group again.
func (l *groupLock) lockOrSkip() bool {
	l.skipped.Store(true)
	if !l.TryLock() {
		return false
	}
	l.skipped.Store(false) // the caller empties the inbox
	return true
}

// Unlock releases the lock.
func (l *groupLock) Unlock() {
	l.Mutex.Unlock()
	if l.skipped.Swap(false) {
		l.r.wake()
	}
}

// sendWhileBlocked keeps the followers of a leader on a slow disk from starting an election, which the next leader
// on such a disk would not survive either. If a write hangs although the disk probe succeeds, it gives quiescent followers
// the ticks for an election, because the leader table still shows this leader as live.
func (r *replicated) sendWhileBlocked(missed int) {
	if missed == blockedTicks {
		r.wokePeers.Store(false)
	}

	lead := r.lead.Load()
	if !lead.Leading || missed%blockedTicks != 0 || r.e.disk.stalled.Load() {
		return
	}

	blocked := time.Duration(missed) * tickEvery
	m := raftdata.Message{From: r.self, Term: uint64(lead.Epoch)}
	switch {
	case blocked <= syncsPerWrite*time.Duration(r.e.disk.syncTime.Load()):
		m.Type = raftdata.MsgHeartbeat
	case r.e.store.Stalled() != "" && blocked > hungAfter(r.e.store):
		// Raft ignores a rejection on a follower, but it ends quiescence.
		m.Type = raftdata.MsgAppResp
		m.Reject = true
	default: // An overloaded CPU also makes groups miss ticks.
		return
	}

	for _, peer := range *r.peers.Load() {
		if m.Reject && !r.wokePeers.Swap(true) {
			r.e.turns.count(leadership.WriteHung)
		}
		m.To = peer.ID
		r.e.transport.Send(peer.Node, transport.Message{Group: r.p.id, Raft: m})
	}
}

// resignReplaced publishes the loss of every leadership that another broker has taken over. It includes quiescent
// groups, because blocked groups may occupy all workers. Raft steps down once the group runs again.
func (e *Engine) resignReplaced() {
	hung := e.disk.stalled.Load() || e.store.Stalled() != "" // an overloaded CPU also makes groups miss ticks
	for _, p := range e.All() {
		r := p.rep.Load()
		if r == nil {
			continue
		}
		if hung && r.resigned.Load() && e.disk.suspect.Swap(false) {
			e.stranded()
		}
		if lead := r.lead.Load(); lead.Leading && e.isReplaced(p.id, lead.Epoch) && r.resign(lead) {
			if !hung {
				e.disk.suspect.Store(true)
			}
			e.spawn(func(context.Context) { // an observer may be waiting for the disk
				if hung {
					e.stranded()
				}
				p.wake()
				e.tellNews(p)
			})
		}
	}
}

// resign ends the published leadership, unless the group has changed it meanwhile.
func (r *replicated) resign(lead *Leadership) bool {
	r.leadMu.Lock()
	defer r.leadMu.Unlock()
	next := Leadership{Leader: noNode, Epoch: lead.Epoch}
	if !r.lead.CompareAndSwap(lead, &next) {
		return false
	}
	r.resigned.Store(true)
	if r.e.onLeadership != nil {
		r.p.news.note(next)
	}
	return true
}

func (e *Engine) stranded() {
	if e.onStranded != nil {
		e.onStranded()
	}
}
