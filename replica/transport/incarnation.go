package transport

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// keptIncarnations is how many incarnations of each node are remembered.
const keptIncarnations = 16

// admitIncarnationLocked decides whether a process may speak for its node. The numbers have no order. The process at
// the node's address is the node, and while none responds there, any process is that has not been replaced before.
func (t *TCP) admitIncarnationLocked(h *hello) refusal {
	seen := t.mu.seen[h.From]
	at := slices.Index(seen, h.Incarnation)
	latest := at >= 0 && at == len(seen)-1
	switch running, up := t.mu.peers[h.From].connectedTo(); {
	case up && running != h.Incarnation:
		return refusedTwin
	case latest:
		return refusedNothing
	case at >= 0 && !up:
		return refusedStale
	case at >= 0:
		seen = slices.Delete(seen, at, at+1)
	}
	t.mu.seen[h.From] = append(seen[max(0, len(seen)+1-keptIncarnations):], h.Incarnation)
	for k, old := range t.mu.inbound { // what an earlier start of the node has sent is void
		if k.node == h.From {
			old.close()
			delete(t.mu.inbound, k)
		}
	}
	return refusedNothing
}

// redialIfHung ends the connections to a hung process when another one claims its node id. The hung process's machine may
// keep them open forever. The next dial looks up the node's name again, and admitIncarnationLocked decides as usual.
func (t *TCP) redialIfHung(h *hello) {
	p := t.peer(h.From)
	running, up := p.connectedTo()
	if up && running != h.Incarnation && t.opt.Hung != nil && t.opt.Hung(h.From, h.Incarnation) {
		p.disconnect(running)
	}
}

// DialledBy reports whether a process with this incarnation has connected as the node.
func (t *TCP) DialledBy(node kafkaproto.NodeID, incarnation uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Contains(t.mu.seen[node], incarnation)
}
