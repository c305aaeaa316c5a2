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

// isKept notes a wait, and reports whether a writer has waited lately.
func (h *heavyWriters) isKept(nowMs int64, waits bool) bool {
	if waits {
		h.waitedMs.Store(nowMs)
	}
	return nowMs-h.waitedMs.Load() <= heavyForMs
}

// count runs on the reader, for each batch that has taken a turn.
func (h *heavyWriters) count(r *Request, t *Topic, weight, nowMs int64, waits bool) {
	if !h.isKept(nowMs, waits) {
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

// CountMirrored lists a mirror among the heavy writers. waits tells whether its bytes wait for admission.
func (b *Broker) CountMirrored(mirror, topic string, bytes int64, waits bool) {
	if h := &b.heavyWriters; h.isKept(b.nowMs(), waits) {
		h.list.Add(b.Clock.Steady(), samples.HeavyClient{Mirror: mirror}, topic, bytes)
	}
}

// NameHeavyWriters sets the clients and topics of a slowdown.
func (b *Broker) NameHeavyWriters(s *samples.Slowdown) { b.heavyWriters.list.Name(b.Clock.Steady(), s) }
