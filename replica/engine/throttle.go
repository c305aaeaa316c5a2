package engine

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/transport"
)

// throttle bounds what this broker sends to replicas that are being added, in bytes per second over all
// partitions (KIP-73). It does not apply to voters, except in a snapshot. A replica that
// restores redundancy is limited only in its backlog (restore.go).
type throttle struct {
	bound atomic.Bool // there is one

	mu   sync.Mutex
	rate float64
	left float64 // of what may be sent now; below 0 when the last message was larger than what was left
	at   time.Time
}

// SetCatchUpRate bounds the bytes per second to replicas that are being added; below 0: not at all.
func (e *Engine) SetCatchUpRate(rate int64) { e.catchUp.set(rate) }

// SetFetchRate bounds the bytes per second of files that are fetched for replicas on this broker; below 0:
// not at all.
func (e *Engine) SetFetchRate(rate int64) { e.fetched.set(rate) }

func (t *throttle) set(rate int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rate = float64(rate)
	t.bound.Store(rate >= 0)
}

// pass tells whether something may be sent now, and takes its size.
func (t *throttle) pass(now time.Time, size int64) bool { return t.take(now, size, false) }

// passFirst is pass for a replica that restores redundancy. It may borrow one second's bytes, so reassignments get only
// what it leaves. A rate of 0 pauses reassignments alone.
func (t *throttle) passFirst(now time.Time, size int64) bool { return t.take(now, size, true) }

func (t *throttle) take(now time.Time, size int64, first bool) bool {
	if !t.bound.Load() {
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.left = min(t.rate, t.left+min(now.Sub(t.at), time.Second).Seconds()*t.rate)
	t.at = now
	if first && t.rate == 0 {
		return true
	}
	if t.left <= 0 && (!first || t.left <= -t.rate) {
		return false
	}
	t.left -= float64(size)
	return true
}

// throttled is about how much is sent at once to a replica that is being added.
const throttled = 64 << 10

// send gives a message to the transport, or keeps it while the share of those that are being added is used
// up, or the window of a backlog is full. What is kept counts as on its way for raft, which sends no more than its window.
// An append without entries behind those that are kept says nothing new. The caller holds mu.
func (r *replicated) send(to uint64, m *transport.Message) {
	if r.detours != nil && m.Raft.Type == raftdata.MsgApp && r.divert(to, m) {
		return
	}
	if r.detours != nil && r.isIdleHeartbeat(to, &m.Raft) {
		return
	}

	node, ok := r.nodes[to]
	if ok && m.Raft.Type == raftdata.MsgApp && r.isBacklog(to, m) {
		r.beginBacklog(to, m)
	}

	state := r.followers.get(to)
	held := len(state.held) > 0
	switch {
	case !ok:
		m.Drop()
	case m.Raft.Type != raftdata.MsgApp, !held && !r.throttles(to) && state.backlog == nil, !held && len(m.Raft.Entries) == 0:
		r.e.transport.Send(node, *m)
	case held && r.holdsTooMuch(to, m):
		m.Drop() // The follower rejects the gap, and Raft sends from there again.
	case len(m.Raft.Entries) > 0: // in their order
		piece := int64(backlogPiece)
		if r.throttles(to) {
			piece = throttled
		}
		r.g.ReadFromLog(m) // a held message must not keep a client's request in memory
		f := r.followers.edit(to)
		f.held = append(withoutFrom(f.held, m.Raft.Index), transport.Split(*m, piece)...)
		r.sendHeld(to)
	}
}

// withoutFrom drops what is held of entries behind index: raft sends them again, since it knows by now how
// far the replica is.
func withoutFrom(held []transport.Message, index uint64) []transport.Message {
	n := len(held)
	for ; n > 0 && held[n-1].Raft.Index >= index; n-- {
		held[n-1].Drop()
	}
	return held[:n]
}

// throttles tells whether a replica has to wait for its share.
func (r *replicated) throttles(to uint64) bool {
	return !r.managed && r.e.catchUp.bound.Load() && slices.Contains(r.members.Load().Learners, to)
}

// sendHeld sends a replica what may be sent by now. The caller holds mu.
func (r *replicated) sendHeld(to uint64) {
	f := r.followers.edit(to)
	held, bound := f.held, r.throttles(to)
	b := f.backlog
	if b != nil && r.commitsNeed(to) {
		b = nil
	}
	for len(held) > 0 {
		if b != nil && !b.mayPass() {
			break
		}
		if bound && !r.transferTo(to).pass(sizeOf(&held[0])) {
			break
		}

		if b != nil {
			b.passed(&held[0])
		}
		r.e.transport.Send(r.nodes[to], held[0])
		held = held[1:]
	}
	if f.held = held; len(held) == 0 {
		f.held = nil
	}
}

// dropHeld discards what is held for a replica. The caller holds mu.
func (r *replicated) dropHeld(to uint64) {
	if held := r.followers.get(to).held; len(held) > 0 {
		withoutFrom(held, 0)
		r.followers.edit(to).held = nil
	}
	r.endBacklog(to)
}

// sendAllHeld is a tick for what is held back. The caller holds mu.
func (r *replicated) sendAllHeld() {
	for _, f := range r.followers {
		if len(f.held) == 0 {
			continue
		}

		if _, member := r.nodes[f.id]; member && r.g.Role().Leading && !f.unfit {
			r.sendHeld(f.id)
		} else {
			r.dropHeld(f.id)
		}
	}
}

// sizeOf is the bytes of a message's batches.
func sizeOf(m *transport.Message) int64 {
	if m.Payload == nil {
		return 0
	}
	return m.Payload.Size()
}

// await waits until pass returns true; alive is called meanwhile, again and again.
func (e *Engine) await(ctx context.Context, pass func() bool, alive func()) error {
	for !pass() {
		alive()
		elapsed := false
		e.tasks.Run(ctx, func(ctx context.Context) { elapsed = task.Pause(e.clock, tickEvery, ctx.Done()) })
		if !elapsed {
			return cmp.Or(context.Cause(ctx), errShut)
		}
	}
	return nil
}
