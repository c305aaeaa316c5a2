package admin

import (
	"maps"
	"sync"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/transport"
)

// peerRacks sums the transport's counters by rack. Each scrape adds what was sent since the previous one to the rack
// that the peer has now, so no sum falls when a peer leaves or changes its rack.
type peerRacks struct {
	mu      sync.Mutex
	counted map[kafkaproto.NodeID]int64
	sent    map[string]int64
}

// update returns the bytes sent to each rack but own. node returns nil for a peer that is not registered.
func (r *peerRacks) update(own string, peers []transport.PeerStats, node func(kafkaproto.NodeID) *meta.Node) map[string]int64 {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.sent == nil {
		r.counted = make(map[kafkaproto.NodeID]int64)
		r.sent = make(map[string]int64)
	}

	for _, p := range peers {
		n := node(p.Node)
		if n == nil { // Its bytes count once its rack is known.
			continue
		}

		added := max(p.Sent-r.counted[p.Node], 0) // A concurrent scrape may have had newer counters.
		r.counted[p.Node] += added
		if n.Rack != "" && n.Rack != own {
			r.sent[n.Rack] += added
		}
	}
	return maps.Clone(r.sent)
}

// collectRacks reports only what this broker sends, so that a sum over the brokers counts each byte once.
func (c *collector) collectRacks(s *sink) {
	const name = "sluice_cross_rack_bytes_total"
	for rack, sent := range c.Broker.CrossRackFetchBytes() {
		s.set(name, float64(sent), "consumer", rack)
	}

	own := c.Broker.Config.Broker().Rack
	if own == "" || c.Peers == nil {
		return
	}
	for rack, sent := range c.peerRacks.update(own, c.Peers(), c.Broker.Controller.Image().Node) {
		s.set(name, float64(sent), "replication", rack)
	}
}
