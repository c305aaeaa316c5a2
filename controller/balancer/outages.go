package balancer

import (
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
)

// returnLasts is how long a broker that was lost may fill its disk with the replicas that move back. At the default throttle,
// 16 TB take two days.
const returnLasts = 7 * 24 * time.Hour

// outages is what this node has seen of the brokers since it started. Nodes that are not the active controller keep it
// too, so that a new controller does not begin to wait for a lost broker again.
type outages struct {
	fenced   map[kafkaproto.NodeID]time.Time // since when
	returned map[kafkaproto.NodeID]time.Time // after it was lost; zero if not, or if a node has been removed since it was fenced
	outlived map[kafkaproto.NodeID]bool      // is fenced, and a node has been removed meanwhile
}

// see takes in a change of the nodes.
func (o *outages) see(now time.Time, img *meta.Image, lostAfter time.Duration) {
	next := outages{
		fenced:   make(map[kafkaproto.NodeID]time.Time),
		returned: make(map[kafkaproto.NodeID]time.Time),
		outlived: make(map[kafkaproto.NodeID]bool),
	}

	removed := false // The brokers that stay may then be too few for all that their rack held.
	for id := range o.returned {
		removed = removed || img.Node(id) == nil
	}

	for _, n := range img.Nodes() {
		since, wasFenced := o.fenced[n.ID]
		if !wasFenced {
			since = now
		}

		outlived := removed || o.outlived[n.ID]
		if n.Fenced {
			next.fenced[n.ID], next.outlived[n.ID] = since, outlived
		}

		switch {
		case outlived:
			next.returned[n.ID] = time.Time{}
		case wasFenced && !n.Fenced && now.Sub(since) >= lostAfter:
			next.returned[n.ID] = now
		default:
			next.returned[n.ID] = o.returned[n.ID]
		}
	}
	*o = next
}

// describe adds the outages to the brokers.
func (o *outages) describe(now time.Time, brokers []placement.Broker) {
	for i := range brokers {
		b := &brokers[i]
		if b.Fenced {
			b.Away = now.Sub(o.fenced[b.ID])
		}

		at := o.returned[b.ID]
		b.Returned = !at.IsZero() && now.Sub(at) < returnLasts
	}
}
