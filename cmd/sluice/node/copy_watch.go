package node

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	// copySamples at progressInterval span 40 s. A trend must hold in both halves, so that one burst of writes is none.
	copySamples = 11
	// minBacklog is more than the bytes in flight to a replica that keeps up with a quiet partition.
	minBacklog = 1 << 20
)

// copyWatch measures the new replicas of the partitions that this broker leads. One goroutine samples, and any may read.
type copyWatch struct {
	latest atomic.Pointer[[]calls.Copy]

	// The sampling goroutine owns the rest.
	image     *meta.Image
	adding    []newReplica // in that image
	histories map[newReplica]copyHistory
	// sinceEnd counts the samples since a copy last ended, which freed its part of the throttle.
	sinceEnd int
}

type newReplica struct {
	partition kafkaproto.PartitionID
	id        uint64
	node      kafkaproto.NodeID
	rebuild   bool
}

type copySample struct {
	at            time.Duration
	left, written int64
}

// copyHistory holds the last copySamples, oldest first.
type copyHistory []copySample

// rates derives the copied bytes from the written ones and the change of the backlog.
func (h copyHistory) rates() *calls.CopyRates {
	first, last := h[0], h[len(h)-1]
	seconds := (last.at - first.at).Seconds()
	if seconds <= 0 {
		return nil
	}

	written := last.written - first.written
	copied := max(written+first.left-last.left, 0)
	return &calls.CopyRates{Copied: int64(float64(copied) / seconds), Written: int64(float64(written) / seconds)}
}

func (h copyHistory) growth() int64 { return h[len(h)-1].left - h[0].left }

// trend takes whether the broker's other copies make progress. A copy that merely waits for its turn will catch up after them.
func (h copyHistory) trend(throttle *calls.Throttle, othersAdvance bool) calls.Trend {
	if len(h) < copySamples || h[0].left == 0 || h[len(h)-1].left < minBacklog {
		return ""
	}

	older, newer := h[:copySamples/2+1], h[copySamples/2:]
	outruns := func(half copyHistory) bool {
		rates := half.rates()
		return throttle != nil && rates != nil && rates.Written > throttle.BytesPerSecond
	}
	switch {
	case outruns(older) && outruns(newer):
		return calls.BelowWriteRate
	case older.growth() > 0 && newer.growth() > 0 && !othersAdvance:
		return calls.Growing
	}
	return ""
}

func newReplicas(img *meta.Image) (all []newReplica) {
	for t := range img.Topics() {
		for i, p := range t.Partitions {
			for _, r := range p.Replicas {
				rebuild := r.State == meta.ReplicaHealing
				if r.State == meta.ReplicaAdding || rebuild {
					partition := kafkaproto.PartitionID{Topic: t.ID, Partition: int32(i)}
					all = append(all, newReplica{partition: partition, id: r.ID, node: r.Node, rebuild: rebuild})
				}
			}
		}
	}
	return all
}

func (w *copyWatch) sample(img *meta.Image, e *engine.Engine, throttle *calls.Throttle, now time.Duration) {
	if img != w.image {
		w.image = img
		w.adding = newReplicas(img)
	}

	var copies []calls.Copy
	var sampled []copyHistory
	histories := make(map[newReplica]copyHistory)
	for _, r := range w.adding {
		p := e.ByID(r.partition)
		if p == nil {
			continue
		}
		followers := p.Followers()
		at := slices.IndexFunc(followers, func(f engine.Follower) bool { return f.Node == r.node })
		if at < 0 {
			continue
		}

		f, history := followers[at], w.histories[r]
		written, _ := p.Traffic()
		left := max(f.Bytes-f.SnapshotBytes, 0)
		history = append(history[max(len(history)+1-copySamples, 0):], copySample{at: now, left: left, written: written})
		histories[r] = history

		c := calls.Copy{
			Topic: p.TP().Topic, Partition: r.partition.Partition, Broker: int32(r.node),
			BytesLeft: left, TotalBytes: max(p.Size(), left), Rates: history.rates(), Snapshot: f.SnapshotBytes > 0, Restoring: !f.Added,
			Rebuild: r.rebuild,
		}
		if f.Added {
			c.Throttle = throttle
		} else if throttle != nil && throttle.BytesPerSecond > 0 { // A rate of 0 pauses only reassignments.
			c.BacklogThrottle = throttle
		}
		copies = append(copies, c)
		sampled = append(sampled, history)
	}

	advancing := w.advance(histories)
	for i, history := range sampled {
		if !copies[i].Rebuild { // Health reports its partition as under-replicated.
			copies[i].Trend = history.trend(copies[i].Throttle, advancing)
		}
	}
	w.latest.Store(&copies)
}

// advance replaces the histories, and reports whether the copies as a whole make progress.
func (w *copyWatch) advance(histories map[newReplica]copyHistory) bool {
	w.sinceEnd++
	for r := range w.histories {
		if histories[r] == nil {
			w.sinceEnd = 0
		}
	}
	w.histories = histories

	var growth int64
	for _, h := range histories {
		growth += h.growth()
	}
	return growth < 0 || w.sinceEnd < copySamples
}

func (w *copyWatch) problems() (all []health.Problem) {
	for _, c := range load(&w.latest) {
		if text, remedy := c.Trend.Warning(c.Throttle); text != "" {
			all = append(all, health.Problem{
				Kind: "reassignment_behind", Text: text, Remedy: remedy, Topics: []string{fmt.Sprintf("%s/%d", c.Topic, c.Partition)},
			})
		}
	}
	return all
}

// sendThrottle returns the limit of what a broker sends to new replicas, or nil.
func sendThrottle(settings *config.Broker, self kafkaproto.NodeID) *calls.Throttle {
	if settings.CatchUpRate < 0 {
		return nil
	}
	return &calls.Throttle{Setting: settings.CatchUpKey, Broker: int32(self), BytesPerSecond: settings.CatchUpRate}
}

// Copies returns the progress of reassignments and rebuilds as of the last sample.
func (h apiNode) Copies() calls.CopyReport {
	report := calls.CopyReport{Broker: int32(h.n.controller.NodeID())}
	if watch := h.n.progress.Load(); watch != nil {
		report.Copies = load(&watch.copies.latest)
	}
	if rate := h.n.config.Broker().FetchRate; rate >= 0 {
		report.Receives = &calls.Throttle{Setting: "follower.replication.throttled.rate", Broker: report.Broker, BytesPerSecond: rate}
	}
	for _, b := range h.n.controller.Image().Brokers() {
		if b.Fenced {
			report.Fenced = append(report.Fenced, int32(b.ID))
		}
	}
	return report
}
