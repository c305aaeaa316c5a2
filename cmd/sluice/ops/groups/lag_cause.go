package groups

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
)

const (
	// paceSlots is the minute over which rates are averaged, and minPaceSlots the part of it that a verdict needs.
	paceSlots, minPaceSlots = 12, 3
	// stoppedSlots without progress are more than a consumer's usual commit interval.
	stoppedSlots = 6
	// usualLagSeconds of produced records are the lag of a consumer that keeps up and commits every few seconds.
	usualLagSeconds = 10
	// maxMarkers is the largest lag that is taken for transaction markers alone.
	maxMarkers = 100
	// samplingError is the part of the traffic that looks consumed, because traffic and lag are not sampled at the same instant.
	samplingError = 0.01
)

// pace is the recent progress of a group, in offsets per second.
type pace struct {
	consumed, produced []float32
	// The means cover the last samples, at most paceSlots.
	meanConsumed, meanProduced float64
	samples                    int
	// behind is the number of samples since the lag was last zero.
	behind int
	// idle is the number of samples since an offset last advanced.
	idle   int
	stalls []activity.Stall
	// throttles are those of the group's clients.
	throttles []activity.Throttle
	// churn is zero unless the group rebalances constantly.
	churn Cause
	// silence is zero unless the group waits for a member that sends no heartbeats.
	silence Cause
}

// paceOf derives one rate from the other and the change of the lag. Coordinators report how fast a group's offsets
// advance. A share group has no such offset, so its topics' traffic is used.
func paceOf(g *Detail, report *activity.Report) pace {
	lag, share := report.GroupLag(g.Name), g.Type == string(groupadmin.Share)
	known := report.GroupConsumed(g.Name)
	if share {
		known = report.Produced(g.Topics())
		lag = report.Coverage.Only(lag) // Both are sums over the leaders, whose samples end with their processes.
	}
	p := pace{consumed: slices.Repeat([]float32{activity.Unknown}, len(lag)), stalls: report.Stalls, throttles: report.Throttles}
	p.produced = slices.Clone(p.consumed)
	for i := 1; i < len(lag); i++ {
		if lag[i] < 0 || lag[i-1] < 0 {
			continue
		}
		if p.behind++; lag[i] == 0 {
			p.behind = 0
		}
		if report.Jumped(g.Name, i) {
			continue
		}
		growth, rate := (lag[i]-lag[i-1])/float32(activity.Interval.Seconds()), float32(0)
		if i < len(known) {
			rate = max(known[i], 0)
		}
		consumed, produced := rate, rate+growth
		if share {
			consumed, produced = finishedRate(known, i, growth), rate
		}
		if p.idle++; consumed > 0 {
			p.idle = 0
		}
		p.consumed[i], p.produced[i] = max(consumed, 0), max(produced, 0)
		if i >= len(lag)-paceSlots {
			p.meanConsumed, p.meanProduced, p.samples = p.meanConsumed+float64(consumed), p.meanProduced+float64(produced), p.samples+1
		}
	}
	p.meanConsumed, p.meanProduced = meanRate(p.meanConsumed, p.samples), meanRate(p.meanProduced, p.samples)
	if share && len(g.Members) == 0 && p.meanConsumed < samplingError*p.meanProduced {
		p.meanConsumed = 0
	}
	if !share && slices.ContainsFunc(g.Partitions, func(l Lag) bool { return l.Committed < 0 && l.Lag > 0 }) {
		p.behind = min(p.behind, longestStall(p.stalls)) // Such a lag is never zero, but stalls count only the records that are due.
	}
	return p
}

// finishedRate returns how fast a share group has finished records in a slot. It can be negative, because a burst can be in
// the lag one slot before or after it is in the traffic. A growth that no such traffic explains is a replay.
func finishedRate(traffic []float32, slot int, growth float32) float32 {
	at := func(i int) float32 {
		if i >= len(traffic) {
			return 0
		}
		return max(traffic[i], 0)
	}

	if nearby := at(slot-1) + at(slot) + at(slot+1); growth > 2*nearby {
		return 0
	}
	return at(slot) - growth
}

// longestStall returns the most samples for which one offset has had lag.
func longestStall(stalls []activity.Stall) (samples int) {
	for _, s := range stalls {
		samples = max(samples, s.Slots+1)
	}
	return samples
}

// meanRate returns the mean of a sum of rates. A derived rate is inexact, so less than half a record in all is none.
func meanRate(sum float64, samples int) float64 {
	if sum*activity.Interval.Seconds() < 0.5 {
		return 0
	}
	return sum / float64(samples)
}

// Topics returns the topics of the group's partitions.
func (g *Detail) Topics() (names []string) {
	for _, p := range g.Partitions {
		names = append(names, p.Topic)
	}
	return slices.Compact(names)
}

// lagCause says why a group lags. It returns nothing for a group that keeps up.
func lagCause(g *Detail, p *pace) Cause {
	c := evidentCause(g)
	if c.Kind == "" {
		c = paceCause(g, p)
	} else if c.Kind != "rebalancing" {
		return c
	}
	if c.Kind == "" || c.Kind == "catching_up" {
		return cmp.Or(p.silence, c)
	}
	return cmp.Or(p.silence, p.churn, c)
}

func paceCause(g *Detail, p *pace) Cause {
	rates := "It consumes " + Rate(p.meanConsumed) + " while " + Rate(p.meanProduced) + " are produced."
	stalled, slots := stalledPartitions(g, p)
	uncommitted, unsure := uncommittedCause(g)
	throttled := quotaText(g, p.throttles) // A long wait for a quota also looks like a consumer that hangs.
	switch lag := float64(g.Lag); {
	case g.Lag == 0:
	case Group{Name: g.Name}.Auxiliary():
		return Cause{"stopped", "Dead letters are pending. Fix their cause, then run sluice redrive " + g.Partitions[0].Topic + "."}
	case len(g.Members) == 0 && p.meanConsumed == 0 && slices.ContainsFunc(g.Problems, func(p Problem) bool { return p.Kind == NoOffset }):
		return Cause{"stopped", "The group has no members, and its offsets do not advance. Set the missing offsets before you start a consumer."}
	case len(g.Members) == 0 && p.meanConsumed == 0:
		return Cause{"stopped", "The group has no members, and its offsets do not advance. Start a consumer."}
	case slots > stoppedSlots:
		c := stallCause(stalled, slots)
		c.Text += throttled
		return c
	case p.samples < minPaceSlots || p.meanConsumed == 0 && p.samples < stoppedSlots || len(stalled) > 0:
		return Cause{"measuring", "The rates that explain the lag take up to 40 seconds to sample."}
	case unsure > 0 && lag-unsure <= usualLagSeconds*p.meanProduced && (p.meanConsumed > 0 || p.behind == 0):
		return uncommitted
	case p.meanConsumed == 0 && (p.behind < stoppedSlots || !slices.ContainsFunc(g.Partitions, isOverdue)):
	case p.meanConsumed == 0:
		return Cause{"stopped", "The group has members, but its offsets do not advance. A consumer may hang, or retry one record." + throttled}
	case lag <= usualLagSeconds*p.meanProduced:
	case p.meanConsumed <= p.meanProduced:
		return Cause{"slow", rates + slowAdvice(g, p)}
	default:
		left := seconds(min(lag/(p.meanConsumed-p.meanProduced), 1e9))
		return Cause{"catching_up", rates + " At these rates it needs " + left + "." + throttled + hotPartitionText(g)}
	}
	return Cause{}
}

// uncommittedCause returns the lag of the partitions without a commit, whose consumers may never have been due to read it.
func uncommittedCause(g *Detail) (_ Cause, lag float64) {
	var where []string
	for _, l := range g.Partitions {
		if l.Committed < 0 && isOverdue(l) && g.Type != string(groupadmin.Share) {
			lag, where = lag+float64(l.Lag), append(where, fmt.Sprintf("%s/%d", l.Topic, l.Partition))
		}
	}
	return Cause{"no_commit", "The group has no offset in " + wording.SomeOf(where) + ", so the lag counts from the log start. " +
		"Its consumer may have started at the end and had no record since, or may fail on the first record."}, lag
}

// isOverdue reports whether a consumer that keeps up would have committed a partition's first unread record. The time lag
// is zero if only transaction markers are unread, but also if the producer's clock is ahead.
func isOverdue(l Lag) bool {
	return l.Lag > 0 && (l.LagMs == nil || *l.LagMs > 1000*usualLagSeconds || *l.LagMs == 0 && l.Lag > maxMarkers)
}

// evidentCause returns a cause that needs no rates, or the zero Cause.
func evidentCause(g *Detail) Cause {
	for _, l := range g.Partitions {
		where := fmt.Sprintf("%s/%d", l.Topic, l.Partition)
		switch b := l.BlockedBy; {
		case l.End < 0 && !l.Denied:
			return Cause{"blocked", "Partition " + where + " is unavailable. The health of the cluster shows why."}
		case b != nil && b.Reached && (l.LagMs == nil || *l.LagMs > 1000*usualLagSeconds):
			return Cause{"blocked", blockedText(l)}
		}
	}
	switch deleted := deletedCause(g); {
	case deleted.Kind != "":
		return deleted
	case g.Lag == 0:
	case slices.ContainsFunc(g.Problems, func(p Problem) bool { return p.Stops(g.Name) }):
		return Cause{"blocked", "The queue cannot deliver or finish some records; its problems give the reason."}
	case isRebalancing(g.State):
		return Cause{"rebalancing", "Members are waiting for their partitions."}
	}
	return Cause{}
}

func isRebalancing(state string) bool {
	return slices.Contains([]string{"PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"}, state)
}

// deletedCause reports committed offsets before the log start. Some of the missing offsets may have held no record.
func deletedCause(g *Detail) Cause {
	var n int64
	var where []string
	for _, l := range g.Partitions {
		// An offset without a member, in a group that has members, belongs to a topic that the group no longer reads.
		if l.Committed >= 0 && l.Committed < l.Start && (l.Member != "" || len(g.Members) == 0) {
			n, where = n+l.Start-l.Committed, append(where, fmt.Sprintf("%s/%d", l.Topic, l.Partition))
		}
	}
	if n == 0 {
		return Cause{}
	}
	return Cause{"records_deleted", fmt.Sprintf("Retention or a trim deleted up to %s of %s before the group read them. A consumer skips them or "+
		"fails, as its auto.offset.reset says. To continue at the oldest record, run sluice group seek %s --to start --topic %s.",
		wording.Count(n, "record"), wording.SomeOf(where), inCommand(g.Name), strings.Replace(where[0], "/", ":", 1))}
}
