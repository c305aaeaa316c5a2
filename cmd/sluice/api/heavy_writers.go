package api

import (
	"sync/atomic"

	samples "github.com/sluicelog/sluice/cmd/sluice/internal/ext/activity"
)

const (
	// heavySample is how much a connection writes between two entries in the list of heavy writers.
	heavySample = 256 << 10
	// heavyForMs is how long the list is kept up after a wait.
	heavyForMs = 2000
)

// heavyWriters lists who writes most while writes are slowed.
type heavyWriters struct {
	list     samples.HeavyWriters
	waitedMs atomic.Int64
}

// count runs on the reader, for each batch that has taken a turn.
func (h *heavyWriters) count(r *Request, t *Topic, weight, nowMs int64, waits bool) {
	if waits {
		h.waitedMs.Store(nowMs)
	}
	if nowMs-h.waitedMs.Load() > heavyForMs {
		return
	}

	info := r.Info()
	info.unlistedBytes += weight
	if info.unlistedBytes < heavySample {
		return
	}

	a := r.actor()
	client := samples.HeavyClient{Principal: a.Principal.String(), ClientID: a.ClientID, Address: addressText(a.Addr)}
	h.list.Add(r.broker.Clock.Steady(), client, t.Name, info.unlistedBytes)
	info.unlistedBytes = 0
}

// NameHeavyWriters sets the clients and topics of a slowdown.
func (b *Broker) NameHeavyWriters(s *samples.Slowdown) { b.heavyWriters.list.Name(b.Clock.Steady(), s) }
