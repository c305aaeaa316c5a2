package console

import (
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/groups"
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
}

// paceOf derives one rate from the other and the change of the lag. Coordinators report how fast a group's offsets
// advance. A share group has no such offset, so its topics' traffic is used.
func paceOf(g *groups.Detail, report *activity.Report) pace {
	lag, share := report.GroupLag(g.Name), g.Type == string(groupadmin.Share)
	known := report.GroupConsumed(g.Name)
	if share {
		known = report.Produced(topicsOf(g))
	}
	p := pace{consumed: slices.Repeat([]float32{activity.Unknown}, len(lag)), stalls: report.Stalls}
	p.produced = slices.Clone(p.consumed)
	for i := 1; i < len(lag); i++ {
		if !isSample(lag[i]) || !isSample(lag[i-1]) {
			continue
		}
		if p.behind++; lag[i] == 0 {
			p.behind = 0
		}
		growth, rate := (lag[i]-lag[i-1])/float32(activity.Interval.Seconds()), float32(0)
		if i < len(known) {
			rate = max(known[i], 0)
		}
		consumed, produced := rate, rate+growth
		if share {
			consumed, produced = rate-growth, rate
		}
		if p.idle++; consumed > 0 {
			p.idle = 0
		}
		p.consumed[i], p.produced[i] = max(consumed, 0), max(produced, 0)
		if i >= len(lag)-paceSlots {
			p.meanConsumed, p.meanProduced, p.samples = p.meanConsumed+float64(consumed), p.meanProduced+float64(produced), p.samples+1
		}
	}
	n := float64(max(p.samples, 1))
	p.meanConsumed, p.meanProduced = max(p.meanConsumed/n, 0), max(p.meanProduced/n, 0)
	return p
}

func topicsOf(g *groups.Detail) (names []string) {
	for _, p := range g.Partitions {
		names = append(names, p.Topic)
	}
	return slices.Compact(names)
}

// lagCause says why a group lags. It returns nothing for a group that keeps up.
func lagCause(g *groups.Detail, p *pace) []block {
	if n := evidentCause(g); n.Title != "" {
		return []block{n}
	}
	rates := "It consumes " + recordRate(p.meanConsumed) + " while " + recordRate(p.meanProduced) + " are produced."
	stalled, slots := stalledPartitions(g, p)
	switch lag := float64(g.Lag); {
	case g.Lag == 0:
	case len(g.Members) == 0 && p.meanConsumed == 0:
		return []block{notice{warn, "Stopped.", "The group has no members, and its offsets do not advance. Start a consumer."}}
	case slots > stoppedSlots:
		return []block{stallNotice(stalled, slots)}
	case p.samples < minPaceSlots || p.meanConsumed == 0 && p.samples < stoppedSlots || len(stalled) > 0:
		return []block{notice{info, "Measuring.", "The rates that explain the lag take up to 40 seconds to sample."}}
	case p.meanConsumed == 0 && (p.behind < stoppedSlots || !slices.ContainsFunc(g.Partitions, isOverdue)):
	case p.meanConsumed == 0:
		return []block{notice{warn, "Stopped.", "The group has members, but its offsets do not advance. A consumer may hang, or retry one record."}}
	case lag <= usualLagSeconds*p.meanProduced:
	case p.meanConsumed <= p.meanProduced:
		return []block{notice{warn, "Slow.", rates + " Speed up the consumers, or add more, up to one per partition."}}
	default:
		left := duration(int64(min(1000*lag/(p.meanConsumed-p.meanProduced), 1e15)))
		return []block{notice{info, "Catching up.", rates + " At these rates it needs " + left + "."}}
	}
	return nil
}

// isOverdue reports whether a consumer that keeps up would have committed a partition's first unread record. The time lag
// is zero if only transaction markers are unread, but also if the producer's clock is ahead.
func isOverdue(l groups.Lag) bool {
	return l.Lag > 0 && (l.LagMs == nil || *l.LagMs > 1000*usualLagSeconds || *l.LagMs == 0 && l.Lag > maxMarkers)
}

// evidentCause returns a cause that needs no rates, or the zero notice.
func evidentCause(g *groups.Detail) notice {
	for _, l := range g.Partitions {
		where := l.Topic + "/" + digits(l.Partition)
		switch b := l.BlockedBy; {
		case l.End < 0:
			return notice{bad, "Blocked.", "Partition " + where + " is unavailable. The overview shows the health of the cluster."}
		case b != nil && b.Reached && (l.LagMs == nil || *l.LagMs > 1000*usualLagSeconds):
			return notice{warn, "Blocked.", "The open transaction " + b.TransactionalID + " stops read_committed consumers of " + where +
				" at offset " + digits(b.Offset) + "."}
		}
	}
	switch {
	case g.Lag == 0:
	case slices.ContainsFunc(g.Problems, func(p groups.Problem) bool { return p.Stops(g.Name) }):
		return notice{bad, "Blocked.", "The queue cannot deliver or finish some records, for the reason below."}
	case slices.Contains([]string{"PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"}, g.State):
		return notice{warn, "Rebalancing.", "Members are waiting for their partitions. If this recurs, look for a consumer that restarts " +
			"or exceeds max.poll.interval.ms."}
	}
	return notice{}
}

func paceStats(r *request, g *groups.Detail, p *pace, report *activity.Report) stats {
	consumed, produced := stat{Label: "Consumed", Value: absent}, stat{Label: "Produced", Value: absent}
	if p.samples > 0 {
		note := "over " + duration(int64(p.samples)*activity.Interval.Milliseconds())
		consumed.Value, consumed.Note, produced.Value, produced.Note = recordRate(p.meanConsumed), note, recordRate(p.meanProduced), note
	}
	if g.Type == string(groupadmin.Share) {
		return stats{consumed, produced}
	}
	last := stat{Label: "Last commit", Value: absent}
	if ms := report.LastCommit(g.Name); ms > 0 {
		last.Value, last.Note = duration(r.now.UnixMilli()-ms)+" ago", timestamp(ms)
	}
	return stats{consumed, produced, last}
}
