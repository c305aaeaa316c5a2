package balancer

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
)

// A reassignment is overdue after copyGrace, and copyPatience times as long as its sender should need for all its copies.
const (
	copyGrace    = time.Minute
	copyPatience = 3
	// unthrottledRate is the bytes per second that are expected of a sender without a throttle.
	unthrottledRate = 50 << 20
)

// copies is what the active controller remembers of the reassignments under way. It is nil before its first plan.
type copies map[kafkaproto.PartitionID]*runningCopy

type runningCopy struct {
	target    []kafkaproto.NodeID
	automatic bool
	inherited bool // it took a replica off a fenced broker when this controller became active
	since     time.Time
	queued    int64 // the most bytes that its sender has had under way since
}

// describe marks the automatic and the overdue reassignments of a cluster, and returns those that still run. rate is the
// senders' throttle, or negative.
func (running copies) describe(now time.Time, c *placement.Cluster, rate int64) copies {
	fenced := make(map[kafkaproto.NodeID]bool)
	returned := make(map[kafkaproto.NodeID]bool)
	for _, b := range c.Brokers {
		fenced[b.ID], returned[b.ID] = b.Fenced, b.Returned
	}

	queued := make(map[kafkaproto.NodeID]int64)
	for i := range c.Partitions {
		if p := &c.Partitions[i]; p.Moving {
			queued[p.Leader] += int64(len(p.Adding)+len(p.Rebuilding)) * p.Bytes
		}
	}

	next := make(copies)
	for i := range c.Partitions {
		p := &c.Partitions[i]
		if !p.Moving {
			continue
		}

		r := running[p.ID]
		down := slices.ContainsFunc(p.Removing, func(id kafkaproto.NodeID) bool { return fenced[id] })
		if r == nil || !slices.Equal(r.target, p.Replicas) {
			r = &runningCopy{target: p.Replicas, inherited: running == nil && down, since: now}
		}
		r.queued = max(r.queued, queued[p.Leader])

		// A new controller takes over the repairs of the previous one. A move off a broker that only restarted is none.
		repair := down || slices.ContainsFunc(p.Removing, func(id kafkaproto.NodeID) bool { return returned[id] })
		next[p.ID] = r
		p.Automatic = r.automatic || (r.inherited && repair)
		p.Overdue = r.overdue(now, p.In, rate)
	}
	return next
}

// overdue is never true with a throttle of 0, because a further copy would not advance either.
func (r *runningCopy) overdue(now time.Time, written float64, rate int64) bool {
	late := now.Sub(r.since) - copyGrace
	switch {
	case late < 0 || rate == 0:
		return false
	case rate < 0:
		rate = unthrottledRate
	case written >= float64(rate):
		return true
	}
	return late.Seconds()*float64(rate) >= copyPatience*float64(r.queued)
}

// started notes the balancer's own moves.
func (running copies) started(now time.Time, moves []placement.Move) {
	for _, m := range moves {
		running[m.Partition] = &runningCopy{target: m.To, automatic: true, since: now}
	}
}
