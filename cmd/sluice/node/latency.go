package node

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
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
		Slowed:    activity.SlowedTimes(n.broker.Engine.Slowed()),
		Syncs:     disk.Syncs.Count,
		SlowSyncs: disk.Syncs.Slow,
		SyncTime:  disk.Syncs.Time,
		CPU:       w.cpu(),
	}
}

// cpu ignores the kernel's counters on a simulated machine, which has a time of its own.
func (w *writeWatch) cpu() activity.CPUQuota {
	switch m := w.n.o.Machine; {
	case m.ControlGroups != nil:
		return cpuQuota(m.ControlGroups)
	case m.Clock != nil:
		return activity.CPUQuota{}
	}
	return cpuQuota(os.DirFS("/"))
}

// sample is a loop that fills the history behind latency.
func (w *writeWatch) sample(context.Context) time.Duration {
	w.history.Record(w.counters())
	return progressInterval
}

// latency returns the recent produce latency. It is zero until the node samples.
func (w *writeWatch) latency() activity.Latency {
	l := w.history.Latency(w.counters())
	w.n.broker.NameWriters(&l)
	return l
}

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
func (w *writeWatch) problems() (all []health.Problem) {
	l := w.latency()
	if l.Slowed != nil && w.n.store.Stalled() == "" { // A stalled disk is no matter of load, and has its own problem.
		all = append(all, w.slowedProblem(l.Slowed))
	}
	if c := l.CPULimit; c != nil {
		limit := fmt.Sprintf("its CPU limit of %.3g cores in %d %% of the scheduler's periods", c.Cores, c.Percent)
		if c.Cores == 0 {
			limit = "a CPU limit outside its container, such as that of an ECS task or a pod"
		}
		all = append(all, health.Problem{
			Kind:     "cpu_throttled",
			Severity: health.Warning,
			Text:     fmt.Sprintf("node %d is throttled by %s, which delays all requests", w.n.controller.NodeID(), limit),
			Remedy:   "raise or remove the limit: --cpus in Docker, resources.limits.cpu in Kubernetes, or CPUQuota in systemd",
		})
	}
	if w.n.broker.Engine.LostLeadershipToDisk() {
		all = append(all, health.Problem{
			Kind:     "disk_slow",
			Severity: health.Warning,
			Text:     fmt.Sprintf("node %d has given up leadership because its disk hung, or was much slower than those of its followers", w.n.controller.NodeID()),
			Remedy: "check the device; with auto.leader.rebalance.enable, leadership returns once the node has kept up for a minute; " +
				`"sluice partition leader" returns it earlier`,
		})
	}
	if !l.DiskSlow || l.DiskSyncs == 0 {
		return all
	}

	remedy := `see its effect with "sluice cluster latency"; use a faster volume, or move other load off it`
	if len(w.n.controller.Image().Nodes()) > 1 {
		remedy += fmt.Sprintf(`; to move its leaders and replicas, run "sluice config set broker %d sluice.broker.drain=true"`,
			w.n.controller.NodeID())
	}

	took := wording.Millis(int64(l.DiskSyncMs))
	return append(all, health.Problem{
		Kind:     "disk_slow",
		Severity: health.Warning,
		Text:     fmt.Sprintf("the disk of node %d is slow: a sync takes %s on average", w.n.controller.NodeID(), took),
		Remedy:   remedy,
	})
}

func (w *writeWatch) slowedProblem(s *activity.Slowdown) health.Problem {
	cause, capacity := "to the rate of its disk", "use a faster volume or more brokers"
	switch s.Cause {
	case activity.ByReplication:
		cause, capacity = "to the rate of its followers' disks or of the links to them", "give those more bandwidth"
	case activity.ByCPULimit:
		cause, capacity = "while it is at its CPU limit", "raise that limit"
	case activity.ByCatchUp:
		cause, capacity = "so that a follower can catch up", "wait for that follower"
	}

	text := fmt.Sprintf("node %d is slowing heavy writers %s", w.n.controller.NodeID(), cause)
	var clients []string
	for _, c := range s.Clients {
		clients = append(clients, c.String())
	}
	if len(clients) > 0 {
		text += "; the most bytes come from " + strings.Join(clients, ", ")
	}
	if len(s.Topics) > 0 {
		text += ", and go to"
	}

	limit := `the client with "sluice quota set"`
	if len(s.Clients) > 0 && s.Clients[0].Mirror != "" {
		limit = `the mirror with "sluice mirror alter --throttle"`
	}

	remedy := "nothing is needed for a temporary load, because light clients go first; otherwise " + capacity + ", or limit " + limit
	if w.n.broker.Engine.DiskSlow() {
		remedy = "check the device, which is much slower than those of the followers; leadership is moving to them"
	}

	return health.Problem{Kind: "writes_slowed", Severity: health.Warning, Text: text, Topics: s.Topics, Remedy: remedy}
}
