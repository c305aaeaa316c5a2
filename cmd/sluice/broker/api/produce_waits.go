package api

import (
	"math"
	"sync/atomic"
	"time"

	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
)

// produceTimeline divides the time of one produce request:
//
//	received ── admission, other ──► appended ── sync ──► synced here ── replicas ──► response ── quota ──► next request
//
// With several partitions, each point is that of the last one. Times are in microseconds since the request was received,
// which keeps produceOp within its allocation size class.
type produceTimeline struct {
	appended, synced atomic.Uint32
	// unsynced counts the batches that wait for this broker's disk, plus one until all are appended. Without that one, each
	// batch that needs no sync would read the clock.
	unsynced   atomic.Int32
	replicated atomic.Bool // a batch also waits for other replicas
}

func (op *produceOp) elapsedMicros() uint32 {
	elapsed := op.b.Clock.Now().Sub(op.r.Received).Microseconds()
	return uint32(min(max(elapsed, 0), math.MaxUint32))
}

// noteAppended starts the wait for the sync.
func (op *produceOp) noteAppended() { op.timeline.appended.Store(op.elapsedMicros()) }

// noteWait precedes each WhenAppended.
func (t *produceTimeline) noteWait(replicated bool) {
	t.unsynced.Add(1)
	if replicated && !t.replicated.Load() {
		t.replicated.Store(true)
	}
}

// Synced is called by the engine; see AppendResult.ObservedBy.
func (op *produceOp) Synced() {
	if op.timeline.unsynced.Add(-1) == 0 {
		op.timeline.synced.Store(op.elapsedMicros())
	}
}

// countWaits adds the request's waits to the broker's counters, just before the response.
func (op *produceOp) countWaits() {
	t, waits := &op.timeline, &op.b.Stats.produceWaits
	appended := t.appended.Load()
	synced := max(t.synced.Load(), appended)

	if t.unsynced.Load() > 0 { // The request has timed out or failed before the sync.
		synced = max(op.elapsedMicros(), synced)
	} else if t.replicated.Load() {
		waits.replicas.Add(int64(max(op.elapsedMicros(), synced)-synced) * int64(time.Microsecond))
	}
	waits.sync.Add(int64(synced-appended) * int64(time.Microsecond))
}

// produceWaits sums the waits of all produce requests, in nanoseconds.
type produceWaits struct {
	admission, sync, replicas, quota atomic.Int64

	// A quota delays a Kafka client after the response, where APIStats does not count. These fields hold the difference.
	afterResponse atomic.Int64
	bucketChanges [len(LatencyBounds) + 1]atomic.Int64
}

// throttled counts the quota's part in a request that the broker has answered in took.
func (w *produceWaits) throttled(m *metering, took time.Duration) {
	if m.delayed == 0 {
		return
	}

	w.quota.Add(int64(m.delayed))
	if m.delegated { // took includes the delay.
		return
	}

	w.afterResponse.Add(int64(m.delayed))
	w.bucketChanges[latencyBucket(took)].Add(-1)
	w.bucketChanges[latencyBucket(took+m.delayed)].Add(1)
}

// ProduceTimes returns the counters of produce latency since the start, including the delays of quotas.
func (s *Stats) ProduceTimes() samples.ProduceTimes {
	const produceKey = 0
	all, waits := s.API(produceKey), &s.produceWaits
	times := samples.ProduceTimes{
		Total:     time.Duration(all.TotalNano.Load() + waits.afterResponse.Load()),
		Admission: time.Duration(waits.admission.Load()),
		Sync:      time.Duration(waits.sync.Load()),
		Replicas:  time.Duration(waits.replicas.Load()),
		Quota:     time.Duration(waits.quota.Load()),
		Bounds:    LatencyBounds[:],
	}

	for i := range all.Buckets {
		times.Buckets = append(times.Buckets, all.Buckets[i].Load()+waits.bucketChanges[i].Load())
	}
	return times
}
