package chaos

import (
	"fmt"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// readdress kills every broker and restarts it with a new peer address and new seeds.
func (w *world) readdress() fault {
	each(w.all(), func(i int) { w.brokers[i].Kill() })
	for _, i := range w.all() {
		w.net.movePeer(i)
		w.peers[i-1] = w.net.site(i).toPeer
	}
	for _, i := range w.all() {
		w.put(i)
	}
	w.start(w.all()...)
	return fault{what: fmt.Sprint("restart at the peer addresses ", w.peers)}
}

func (p *proxies) movePeer(n int) {
	s := &p.sites[n]
	s.peer = cluster.FreeAddress(p.t)
	s.toPeer = p.front(n, s.peer)
}

func (s *namespaces) movePeer(n int) { s.peerMoves[n]++ }
