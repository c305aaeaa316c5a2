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
	r := p.rep.Load()
	if r == nil {
		return noNode, false
	}
	lead := r.lead.Load()
	could := func(n kafkaproto.NodeID) bool {
		return n != r.e.self && slices.Contains(near, n) && slices.Contains(lead.InSync, n) && !r.e.isDead(n)
	}
	if !lead.Leading || !slices.ContainsFunc(lead.InSync, could) { // this is asked with each fetch
		return noNode, false
	}
	best, most := noNode, uint64(0)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.dead != nil {
		return noNode, false
	}
	r.g.Progress(func(id uint64, pr group.Progress) {
		n, known := r.nodes[id]
		better := known && could(n) && (pr.Match > most || pr.Match == most && n > best)
		// Under load a distant follower trails by more entries than Reaches looks at.
		if better && (r.commits.reaches(pr.Match, off) || r.g.Reaches(pr.Match, off)) {
			best, most = n, pr.Match
		}
	})
	return best, best != noNode
}
