package host

import "github.com/sluicelog/sluice/controller/meta"

// Isolated reports whether this broker reaches no majority of the nodes, so that the cluster may continue without it.
func (p *Peers) Isolated() bool { return p.net.Member != nil && !p.net.Member.Quorum() }

// Survivor reports whether each of some nodes is heard, or known to have stopped or ended. None of them can then know
// more than this broker.
func (p *Peers) Survivor(nodes []*meta.Node) bool {
	for _, n := range nodes {
		ended := p.net.Ended != nil && p.net.Ended(n.ID)
		if n.Active() && !p.Alive(n.ID) && !ended {
			return false
		}
	}
	return true
}
