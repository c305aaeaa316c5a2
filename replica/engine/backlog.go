package engine

import (
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/transport"
)

// Raft would send a lagging follower all that it lacks at once. The follower writes that faster than it can sync it, and
// all its partitions then wait for one long commit round. A follower acknowledges only what it has synced, so a window
// of unacknowledged bytes bounds that round:
//
//	Raft's appends ──► held, in pieces ──┬─► as many bytes as producers append meanwhile ──┬─► transport
//	                                     └─► the window of the follower's broker (window.go) ─┘
//
// The first path keeps up with the producers, so the second shrinks the backlog at any write rate.

const (
	// backlogPiece is how much a replica sends in its turn.
	backlogPiece = 256 << 10
	// smallBacklog is not worth a turn, if it is all that a replica lacks.
	smallBacklog = 64 << 10
)

// backlog is the leader's state for a follower whose appends pass through the window. The group's lock guards it.
type backlog struct {
	lane    lane
	window  *window
	written int64 // the partition's appended bytes when credit was last updated
	credit  int64 // bytes that may bypass the window; negative after a large piece
	hasTurn bool
}

// lags reports whether a follower has not been up to date within the last second. The caller holds mu and leads.
func (r *replicated) lags(id uint64) bool {
	ev := r.followers.get(id).evidence
	return ev == nil || r.ticks >= ev.validTo
}

// isBacklog reports whether an append must pass through the window. The caller holds mu.
func (r *replicated) isBacklog(to uint64, m *transport.Message) bool {
	if m.Raft.Index >= m.Raft.Commit || m.Payload == nil || !r.lags(to) {
		return false
	}

	small := sizeOf(m) <= smallBacklog && m.Raft.Index+uint64(len(m.Raft.Entries)) == r.g.Tail()
	// Elections, coordinators and the controller must not queue behind topics. A full disk acknowledges nothing.
	exempt := !r.g.Role().Ready || r.managed || r.p.log.Config().Internal || r.e.isFull(r.nodes[to])
	return !small && !exempt
}

// beginBacklog makes the following appends to a follower pass through the window. If Raft is still probing for the
// follower's log end, it empties the append instead: Raft sends those entries again, and a follower that is down or
// offline would occupy the window with them. The caller holds mu.
func (r *replicated) beginBacklog(to uint64, m *transport.Message) {
	if !r.progressOf(to).Replicating {
		m.Drop()
		m.Raft.Entries, m.Payload = nil, nil
		r.dropHeld(to)
		return
	}
	if r.followers.get(to).backlog != nil {
		return
	}

	f := r.followers.edit(to)
	f.backlog = &backlog{lane: lane{r: r, to: to}, window: r.e.windows.of(r.nodes[to]), written: r.p.written.Load()}
}

// endBacklog returns a follower's part of the window. The caller holds mu.
func (r *replicated) endBacklog(to uint64) {
	if b := r.followers.get(to).backlog; b != nil {
		r.followers.edit(to).backlog = nil
		b.window.release(b.lane, everything)
	}
}

// dropBacklog discards the pieces of a follower that cannot acknowledge them, because they would occupy the window until
// they expire. The caller holds mu.
func (r *replicated) dropBacklog(to uint64) {
	if r.followers.get(to).backlog != nil {
		r.dropHeld(to)
	}
}

// holdsTooMuch reports whether an append is beyond what a backlog may hold in memory. The caller holds mu, and has held appends.
func (r *replicated) holdsTooMuch(to uint64, m *transport.Message) bool {
	f := r.followers.get(to)
	return f.backlog != nil && m.Raft.Index > f.held[0].Raft.Index+f.backlog.window.heldShare()
}

// commitsNeed reports whether writes wait for a follower, because too few other voters are available. Its backlog is then
// an outage, and takes no turns. The caller holds mu.
func (r *replicated) commitsNeed(to uint64) bool {
	available, votes := 1, false
	for _, p := range *r.peers.Load() {
		switch {
		case p.ID == to:
			votes = true
		case r.e.isDead(p.Node) || r.followers.get(p.ID).unfit || !r.hasRoom(p.Node):
		case r.followers.get(p.ID).backlog == nil || p.ID < to: // Of two followers that lag, the first is exempt.
			available++
		}
	}
	return votes && available < r.required(true)
}

// mayPass reports whether a piece may be sent now. If not, the follower is queued for a turn.
func (b *backlog) mayPass() bool {
	written := b.lane.r.p.written.Load()
	b.credit += written - b.written
	b.written = written
	return b.credit > 0 || b.window.admit(b.lane, b.hasTurn)
}

// passed accounts for a piece that mayPass has allowed.
func (b *backlog) passed(m *transport.Message) {
	if b.credit > 0 {
		b.credit -= sizeOf(m)
		return
	}
	b.hasTurn = false
	b.window.add(b.lane, m.Raft.Index+uint64(len(m.Raft.Entries)), sizeOf(m))
}

// takeTurn sends a piece to a follower that has waited for the window, and passes the turn on.
func (l lane) takeTurn(w *window) {
	l.r.do(func(*group.Group) {
		if b := l.r.followers.get(l.to).backlog; b != nil {
			b.hasTurn = true
			l.r.sendHeld(l.to)
			b.hasTurn = false
		}
		w.advance()
	})
}

// acknowledgeBacklog frees the window of what a follower has synced, or has rejected. The caller holds mu.
func (r *replicated) acknowledgeBacklog(m *raftdata.Message) {
	b := r.followers.get(m.From).backlog
	switch {
	case b == nil || m.Type != raftdata.MsgAppResp:
	case m.Reject:
		b.window.release(b.lane, everything)
	default:
		b.window.release(b.lane, m.Index)
	}
}

// tickBacklogs ends the backlogs of followers that have caught up or are gone. The caller holds mu.
func (r *replicated) tickBacklogs() {
	var ended []uint64
	for _, f := range r.followers {
		b := f.backlog
		if b == nil {
			continue
		}

		_, member := r.nodes[f.id]
		switch {
		case len(f.held) > 0:
		case member && r.g.Role().Leading && r.lags(f.id) && !r.isGone(f.id):
			// Credit that is saved while the follower does not respond would let a burst through.
			b.credit, b.written = 0, r.p.written.Load()
		default:
			ended = append(ended, f.id)
		}
	}

	for _, to := range ended {
		r.endBacklog(to)
	}
}
