package transport

import (
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto"
)

// PeerStats is what has gone between this node and another since the start. Handshakes are left out.
type PeerStats struct {
	Node kafkaproto.NodeID
	Up   bool // it can be sent to
	// Sent and Received are bytes; without TLS's own.
	Sent, Received int64
	// Waiting is the bytes that are queued for it, Dropped the messages that were not sent.
	Waiting, Dropped int64
}

// traffic counts what goes to and comes from one node, over all connections.
type traffic struct {
	sent, received, dropped atomic.Int64
	roundTrip               atomic.Int64 // a time.Duration
}

// traffics keeps the counts when a peer's connections are made anew, or its address changes.
type traffics struct {
	sync.Mutex
	of map[kafkaproto.NodeID]*traffic
}

func (t *traffics) with(n kafkaproto.NodeID) *traffic {
	t.Lock()
	defer t.Unlock()
	if t.of == nil {
		t.of = map[kafkaproto.NodeID]*traffic{}
	}
	if t.of[n] == nil {
		t.of[n] = &traffic{}
	}
	return t.of[n]
}

// counted counts what is read.
type counted struct {
	io.Reader
	n *atomic.Int64
}

func (c counted) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.n.Add(int64(n))
	return n, err
}

// Stats gives the peers there are now, by number.
func (t *TCP) Stats() []PeerStats {
	t.mu.Lock()
	peers := maps.Clone(t.mu.peers)
	t.mu.Unlock()
	all := make([]PeerStats, 0, len(peers))
	for _, id := range slices.Sorted(maps.Keys(peers)) {
		p, n := peers[id], t.traffic.with(id)
		all = append(all, PeerStats{Node: id, Up: p.up(), Sent: n.sent.Load(), Received: n.received.Load(),
			Waiting: p.bytes[0].Load() + p.bytes[1].Load(), Dropped: n.dropped.Load()})
	}
	return all
}
