package api

import (
	"sync/atomic"

	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto/batch"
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
	// small lists the writers that their small batches hold back, whether writes are slowed or not.
	small samples.HeavyWriters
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

	h.list.Add(r.broker.Clock.Steady(), r.heavyClient(), t.Name, info.unlistedBytes)
	info.unlistedBytes = 0
}

func (r *Request) heavyClient() samples.HeavyClient {
	a := r.actor()
	return samples.HeavyClient{Principal: a.Principal.String(), ClientID: a.ClientID, Address: addressText(a.Addr)}
}

// watchBatch runs on the reader, for each batch that has arrived. Larger batches do not help a client that a quota holds back.
func (r *Request) watchBatch(t *Topic, records []byte) {
	if len(records) < batch.HeaderSize || (r.metering != nil && r.metering.Delay(quota.Produce) > 0) {
		return
	}

	if bytes := r.Info().batches.Note(len(records), int(batch.Batch(records).Count()), r.Pending()); bytes > 0 {
		r.broker.heavyWriters.small.Add(r.broker.Clock.Steady(), r.heavyClient(), t.Name, bytes)
	}
}

// CountMirrored lists a mirror among the heavy writers. waits tells whether its bytes wait for admission.
func (b *Broker) CountMirrored(mirror, topic string, bytes int64, waits bool) {
	if h := &b.heavyWriters; h.isKept(b.nowMs(), waits) {
		h.list.Add(b.Clock.Steady(), samples.HeavyClient{Mirror: mirror}, topic, bytes)
	}
}

// NameWriters adds the clients of a slowdown, and those that small batches hold back.
func (b *Broker) NameWriters(l *samples.Latency) {
	now := b.Clock.Steady()
	if l.Slowed != nil {
		b.heavyWriters.list.Name(now, &l.Slowed.Writers)
	}

	var small samples.Writers
	b.heavyWriters.small.Name(now, &small)
	if len(small.Clients) > 0 {
		l.SmallBatches = &small
	}
}
