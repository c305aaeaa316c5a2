package sim

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/transport"
)

// crashDuringReassignment plays a schedule that random faults almost never produce:
//
//  1. A follower receives no entries while its partition is reassigned.
//  2. It receives all membership changes at once, writes them, and crashes before applying them.
//  3. It restarts on the same side of a network partition as one other old voter.
//
// The two are a majority of the old voters but not of the new ones. If they elect a leader, the usual invariants fail.
// The partition must have three replicas in a healthy cluster of five brokers.
func (w *World) crashDuringReassignment(p *Part) {
	mood := w.mood
	defer func() { w.mood, w.drop = mood, nil }()
	w.mood = Mood{Name: mood.Name, Produce: 300, Sync: 1000, Upkeep: 50}

	leader := p.client.leader()
	if leader == nil {
		return
	}
	followers := slices.DeleteFunc(slices.Clone(p.first), func(n kafkaproto.NodeID) bool { return n == leader.node })
	victim, witness := w.broker(followers[0]), w.broker(followers[1])
	if !w.reassignWithout(p, leader, victim) || !w.writeAndCrash(p, leader, victim) {
		return
	}
	w.Stats.Unapplied++

	// The victim needs the controller to start, so at first only this Raft group is partitioned.
	minority := func(n kafkaproto.NodeID) bool { return n == victim.node || n == witness.node }
	w.drop = func(k transport.Packet) bool { return k.Message.Group == p.id && minority(k.From) != minority(k.To) }
	victim.start()
	w.await(victim.serving)
	w.note("%d and %d are partitioned from the rest", victim.node, witness.node)
	for _, from := range w.brokers {
		for _, to := range w.brokers {
			if minority(from.node) != minority(to.node) {
				w.net.Break(from.node, to.node)
			}
		}
	}
	for range 40 { // several election timeouts
		p.client.step()
		w.disks()
		w.pass(tick)
	}
	w.joinAll()
}

// reassignWithout extends a partition to all brokers while the victim receives none of its entries.
func (w *World) reassignWithout(p *Part, leader, victim *Broker) bool {
	w.drop = func(k transport.Packet) bool {
		return k.Message.Group == p.id && k.To == victim.node && k.Message.Raft.Type == raftdata.MsgApp
	}
	target := []kafkaproto.NodeID{leader.node}
	for _, n := range w.pick(len(w.brokers)) {
		if n != leader.node {
			target = append(target, n)
		}
	}
	w.reassign(leader, p, target)
	return w.await(func() bool {
		nodes, settled := w.on(p)
		return settled && len(nodes) == len(target)
	})
}

// writeAndCrash lets the victim catch up, and crashes it before its Raft group learns that the entries are synced.
func (w *World) writeAndCrash(p *Part, leader, victim *Broker) bool {
	lastIndex := func(b *Broker) uint64 {
		last, err := b.engine.ByID(p.id).Log().RaftStorage().LastIndex()
		if err != nil {
			w.fail("matching", "%s on %d: %v", p.tp, b.node, err)
		}
		return last
	}
	w.drop, victim.stalled = nil, true
	written := w.await(func() bool { return lastIndex(victim) == lastIndex(leader) })
	if victim.stalled = false; !written {
		return false
	}
	if w.rng.IntN(4) > 0 {
		victim.store.StepSync()
	}
	victim.crash([]vfs.CrashKind{vfs.KillCrash, vfs.PowerCrash}[w.rng.IntN(2)])
	return true
}

// await runs the brokers without clients until done reports true, for at most five seconds.
func (w *World) await(done func() bool) bool {
	for range 500 {
		if done() {
			return true
		}
		w.disks()
		w.pass(10 * time.Millisecond)
	}
	return false
}
