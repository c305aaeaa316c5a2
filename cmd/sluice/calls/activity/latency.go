package activity

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// LatencyWindow is the time that a Latency covers, give or take the interval of the samples.
	LatencyWindow = 30 * time.Second
	// A disk is slow after this many slow intervals without a fast one, if they had at least minSlowSyncs syncs.
	minSlowIntervals, minSlowSyncs = 8, 20
)

// Latency describes a broker's recent produce requests. The five parts are means over all of them, and add up to MeanMs.
type Latency struct {
	WindowMs int64   `json:"window_ms"`
	Requests int64   `json:"requests"`
	MeanMs   float64 `json:"mean_ms"`
	// P99Ms is the upper bound of the histogram bucket that holds the 99th percentile. It is -1 above the highest bound.
	P99Ms      float64 `json:"p99_ms"`
	SyncMs     float64 `json:"sync_ms"`
	ReplicasMs float64 `json:"replicas_ms"`
	QuotaMs    float64 `json:"quota_ms"`
	OtherMs    float64 `json:"other_ms"`
	// AdmissionMs is the wait before the append, while the disk or the followers have enough to do.
	AdmissionMs float64 `json:"admission_ms,omitzero"`
	// DiskSyncs counts the syncs that a write has waited for, also as a follower. DiskSyncMs is their mean duration.
	DiskSyncs  int64   `json:"disk_syncs"`
	DiskSyncMs float64 `json:"disk_sync_ms"`
	// DiskSlow is true while the broker warns of its disk.
	DiskSlow bool `json:"disk_slow"`
	// Slowed is nil unless the broker has been holding back writes for the last seconds.
	Slowed *Slowdown `json:"slowed,omitempty"`
	// SmallBatches is nil unless a producer has been held back by the size of its batches; see BatchWatch.
	SmallBatches *Writers `json:"small_batches,omitempty"`
	// CPULimit is nil unless the broker warns of that limit.
	CPULimit *CPULimit `json:"cpu_limit,omitempty"`
}

// RoundTrip is the network's round trip from a broker to another node.
type RoundTrip struct {
	Node int32   `json:"node"`
	Ms   float64 `json:"ms"`
}

// Text returns the duration, with a decimal only where that matters.
func (r RoundTrip) Text() string {
	if r.Ms < 10 {
		return fmt.Sprintf("%gms", max(math.Round(r.Ms*10)/10, 0.1))
	}
	return fmt.Sprintf("%.0fms", r.Ms)
}

// ProduceTimes are counters over the produce requests since a broker's start.
type ProduceTimes struct {
	Total, Admission, Sync, Replicas, Quota time.Duration
	// Buckets count the requests up to each of Bounds. The last one counts those above all.
	Buckets []int64
	Bounds  []time.Duration
}

// WriteSample is a broker's counters at one time.
type WriteSample struct {
	At      time.Duration // on the monotonic clock
	Produce ProduceTimes
	Slowed  SlowedTimes

	Syncs, SlowSyncs int64
	SyncTime         time.Duration
	CPU              CPUQuota
}

// WriteHistory derives the recent latency and the state of the disk from samples that are a few seconds apart.
// Any goroutine may use it.
type WriteHistory struct {
	mu      sync.Mutex
	samples []WriteSample // oldest first

	// The slow intervals since the last fast one, and the end of the latest.
	slowIntervals, slowSyncs int64
	slowAt                   time.Duration
}

// Record adds a sample.
func (h *WriteHistory) Record(now WriteSample) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if len(h.samples) > 0 {
		h.judgeDisk(h.samples[len(h.samples)-1], now)
	}

	h.samples = append(h.samples, now)
	for len(h.samples) > 2 && now.At-h.samples[0].At > LatencyWindow {
		h.samples = slices.Delete(h.samples, 0, 1)
	}
}

// judgeDisk counts slow syncs instead of taking their mean. A stall or a lack of CPU makes some syncs very long, but leaves
// others fast. Only a slow disk delays nearly all of them.
func (h *WriteHistory) judgeDisk(before, now WriteSample) {
	syncs, slow := now.Syncs-before.Syncs, now.SlowSyncs-before.SlowSyncs

	switch {
	case syncs == 0 && now.At-h.slowAt < LatencyWindow: // A pause between writes is no evidence.
	case syncs > 0 && 10*slow >= 9*syncs:
		h.slowIntervals++
		h.slowSyncs += syncs
		h.slowAt = now.At
	default:
		h.slowIntervals, h.slowSyncs = 0, 0
	}
}

// Latency covers the time from the oldest sample to now.
func (h *WriteHistory) Latency(now WriteSample) Latency {
	h.mu.Lock()
	defer h.mu.Unlock()

	if len(h.samples) == 0 {
		return Latency{}
	}

	first := h.samples[0]
	l := Latency{
		WindowMs:  (now.At - first.At).Milliseconds(),
		DiskSyncs: now.Syncs - first.Syncs,
		DiskSlow:  h.slowIntervals >= minSlowIntervals && h.slowSyncs >= minSlowSyncs,
	}
	l.DiskSyncMs = meanMs(now.SyncTime-first.SyncTime, l.DiskSyncs)
	l.setRequests(first.Produce, now.Produce)
	l.CPULimit = cpuLimitBetween(first, now)

	for _, s := range h.samples {
		if now.At-s.At >= slowdownWindow {
			first = s
		}
	}
	l.Slowed = slowdownBetween(first, now)
	if l.CPULimit != nil {
		l.blameCPULimit(now.CPU.Period)
	}
	return l
}

func (l *Latency) setRequests(before, now ProduceTimes) {
	for i := range now.Buckets {
		l.Requests += now.Buckets[i] - before.Buckets[i]
	}
	if l.Requests <= 0 { // The counters are not read at one instant.
		l.Requests = 0
		return
	}

	total := now.Total - before.Total
	syncing := now.Sync - before.Sync
	replicas := now.Replicas - before.Replicas
	quota := now.Quota - before.Quota
	admission := now.Admission - before.Admission
	l.AdmissionMs = meanMs(admission, l.Requests)
	l.MeanMs = meanMs(total, l.Requests)
	l.SyncMs = meanMs(syncing, l.Requests)
	l.ReplicasMs = meanMs(replicas, l.Requests)
	l.QuotaMs = meanMs(quota, l.Requests)
	l.OtherMs = meanMs(total-admission-syncing-replicas-quota, l.Requests)

	l.P99Ms = -1
	var within int64
	for i, bound := range now.Bounds {
		within += now.Buckets[i] - before.Buckets[i]
		if 100*within >= 99*l.Requests {
			l.P99Ms = meanMs(bound, 1)
			break
		}
	}
}

// meanMs rounds to microseconds.
func meanMs(sum time.Duration, n int64) float64 {
	if sum <= 0 || n <= 0 {
		return 0
	}
	return math.Round(float64(sum)/float64(n)/1e3) / 1e3
}
