package node

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/ext/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/host"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

// writeWatch follows the node's produce latency and sync times. One goroutine samples, and any may read.
type writeWatch struct {
	n       *Node
	history activity.WriteHistory
}

func (w *writeWatch) counters() activity.WriteSample {
	n := w.n
	disk := n.store.WALStats().Load
	return activity.WriteSample{
		At:        n.o.Machine.clock().Steady(),
		Produce:   n.broker.Stats.ProduceTimes(),
		Syncs:     disk.Syncs.Count,
		SlowSyncs: disk.Syncs.Slow,
		SyncTime:  disk.Syncs.Time,
		Saturated: disk.Saturated,
	}
}

// sample is a loop that fills the history behind latency.
func (w *writeWatch) sample(context.Context) time.Duration {
	w.history.Record(w.counters())
	return progressInterval
}

// latency returns the recent produce latency. It is zero until the node samples.
func (w *writeWatch) latency() activity.Latency { return w.history.Latency(w.counters()) }

// roundTrips returns the measured round trips to the other nodes that are up.
func (n *Node) roundTrips() (all []activity.RoundTrip) {
	if n.cluster == nil {
		return nil
	}
	for _, p := range n.cluster.member.Load().RoundTrips() {
		all = append(all, activity.RoundTrip{Node: int32(p.Node), Ms: float64(p.RoundTrip) / float64(time.Millisecond)})
	}
	return all
}

// problems states the severity, because a broker of an older release takes an unknown kind from a controller for an error.
func (w *writeWatch) problems() []host.Problem {
	l := w.latency()
	if !l.DiskSlow || l.DiskSyncs == 0 {
		return nil
	}

	took := wording.Millis(int64(l.DiskSyncMs))
	return []host.Problem{{
		Kind:     "disk_slow",
		Severity: host.Warning,
		Text:     fmt.Sprintf("the disk of node %d is slow: a sync takes %s on average", w.n.controller.NodeID(), took),
		Remedy:   `see its effect with "sluice cluster latency"; use a faster volume, or move other load off it`,
	}}
}
