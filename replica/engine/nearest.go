package engine

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/group"
)

// Nearest picks the broker that a reader at off is sent to by the leader, out of those near the reader
// (KIP-392): its replica is in sync, has the log up to off, and of such replicas most; of equal ones the
// highest number decides, as in Kafka. false: the reader stays here.
func (p *Partition) Nearest(near []kafkaproto.NodeID, off kafkaproto.Offset) (kafkaproto.NodeID, bool) {
	best, _ := p.nearest(near, off)
	return best, best != noNode
}

// NearestIsDue reports whether Nearest will pick a broker within seconds, because the records before off are on the
// Detour to it. The leader should then serve nothing: a reader that it serves stays ahead of that broker.
func (p *Partition) NearestIsDue(near []kafkaproto.NodeID, off kafkaproto.Offset) bool {
	_, due := p.nearest(near, off)
	return due && off < p.HighWatermark()
}

func (p *Partition) nearest(near []kafkaproto.NodeID, off kafkaproto.Offset) (best kafkaproto.NodeID, due bool) {
	r := p.rep.Load()
	if r == nil {
		return noNode, false
	}
	lead := r.lead.Load()
	could := func(n kafkaproto.NodeID) bool {
		return n != r.e.self && slices.Contains(near, n) && slices.Contains(lead.InSync, n) && !r.e.isDead(n) && r.hasRoom(n)
	}
	if !lead.Leading || !slices.ContainsFunc(lead.InSync, could) { // this is asked with each fetch
		return noNode, false
	}
	best, most := noNode, uint64(0)
	if !r.mu.TryLock() { // Its holder may be waiting for the disk.
		return r.seen.nearest(could, off)
	}
	defer r.mu.Unlock()
	if r.dead != nil {
		return noNode, false
	}
	r.g.Progress(func(id uint64, pr group.Progress) {
		n, known := r.nodes[id]
		better := known && could(n) && (pr.Match > most || pr.Match == most && n > best)
		if !better {
			return
		}

		// Under load a distant follower trails by more entries than Reaches looks at.
		reaches := r.commits.reaches(pr.Match, off) || r.g.Reaches(pr.Match, off)
		if r.detours != nil {
			f := r.detouredOf(id)
			reaches = reaches || off <= f.has
			due = due || pr.Match < f.last
		}
		if reaches {
			best, most = n, pr.Match
		}
	})
	return best, due
}

// nearest is Partition.nearest as of the leader's last tick. It may miss a replica that has caught up since.
func (f *followers) nearest(could func(kafkaproto.NodeID) bool, off kafkaproto.Offset) (best kafkaproto.NodeID, due bool) {
	f.Lock()
	seen := slices.Clone(f.all)
	f.Unlock()

	best = noNode
	var most uint64
	for _, n := range seen {
		better := n.match > most || (n.match == most && n.node > best)
		if !better || !could(n.node) {
			continue
		}

		due = due || n.onDetour
		if off <= n.has {
			best = n.node
			most = n.match
		}
	}
	return best, due
}

// noteReach records what a reader would find on a follower. The caller holds mu and leads.
func (r *replicated) noteReach(n *noted, p *group.Progress) {
	n.has = r.commits.endAt(p.Match)
	if p.Match >= p.Commit {
		n.has = r.g.HighWatermark()
	}

	if r.detours != nil {
		f := r.detouredOf(n.id)
		n.has = max(n.has, f.has)
		n.onDetour = p.Match < f.last
	}
}
