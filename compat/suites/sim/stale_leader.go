package sim

import (
	"github.com/sluicelog/sluice/replica/transport"
)

// staleLeaderSteps is long enough for a failover, and for consumers to time out and reconnect.
const staleLeaderSteps = 400

// staleLeader deposes the leader of a partition without letting it find out, as a process pause does. Its Raft groups
// get no ticks, so it does not step down, while clients still reach it. Random faults leave only a few milliseconds
// between an election and the old leader's stepping down.
func (w *World) staleLeader(p *Part) {
	mood := w.mood
	defer func() { w.mood, w.drop = mood, nil }()
	w.mood = Mood{Name: mood.Name, Produce: 300, Sync: 1000, Upkeep: 50}
	const warmUp, unreplicated = 60, 30
	w.steps(warmUp)
	b := p.client.leader()
	if b == nil {
		return
	}
	w.note("%d becomes a stale leader of %s", b.node, p.tp)
	w.drop = func(k transport.Packet) bool { return k.Message.Group == p.id && k.From == b.node }
	w.steps(unreplicated) // it accepts writes that the next leader will truncate
	b.frozen = true
	w.isolate(b)
	w.steps(staleLeaderSteps - warmUp - unreplicated)
	b.frozen = false
	w.joinAll()
}

// isolate partitions a broker from all others.
func (w *World) isolate(b *Broker) {
	w.note("%d is cut off", b.node)
	w.Stats.Cuts++
	for _, other := range w.brokers {
		if other != b {
			w.net.Cut(b.node, other.node)
			w.net.Cut(other.node, b.node)
		}
	}
}
