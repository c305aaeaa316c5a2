package groups

import (
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// stalledPartitions returns the partitions whose offsets stand still while the group advances in others. The first has
// done so for the longest time, which is given in slots.
func stalledPartitions(g *Detail, p *pace) (stalled []Lag, slots int) {
	if p.meanConsumed == 0 {
		return nil, 0
	}
	stalls := make(map[ops.Partition]activity.Stall, len(p.stalls))
	for _, s := range p.stalls {
		stalls[ops.Partition{Topic: s.Topic, Number: s.Partition}] = s
	}
	slotsOf := func(l Lag) int {
		// When a whole group stops, its last commits can fall into neighbouring samples.
		if s := stalls[ops.Partition{Topic: l.Topic, Number: l.Partition}]; s.Offset == l.Committed && s.Slots > p.idle+1 {
			return s.Slots
		}
		return 0
	}
	// An offset without a member, in a group that has members, belongs to a topic that the group no longer reads.
	overdue := slices.DeleteFunc(slices.Clone(g.Partitions), func(l Lag) bool {
		return !isOverdue(l) || l.Member == "" && len(g.Members) > 0
	})
	// Until a stall is long enough for a verdict, only those count that are as old as the samples.
	isStalled := func(l Lag) bool { return slotsOf(l) >= min(p.samples, stoppedSlots+1) }
	// A slow consumer works off one partition's backlog at a time, and its other partitions wait for their turn.
	waiting, working := map[string]int{}, map[string]int{}
	for _, l := range overdue {
		if isStalled(l) {
			waiting[l.Member]++
		} else {
			working[l.Member]++
		}
	}
	// A single waiting partition stands out only if the backlog of the others does not shrink.
	catchingUp := p.meanConsumed > p.meanProduced
	stalled = slices.DeleteFunc(overdue, func(l Lag) bool {
		awaitsTurn := working[l.Member] > 0 && (waiting[l.Member] > 1 || catchingUp)
		return !isStalled(l) || awaitsTurn
	})
	slices.SortStableFunc(stalled, func(a, b Lag) int { return slotsOf(b) - slotsOf(a) })
	if len(stalled) > 0 {
		slots = slotsOf(stalled[0])
	}
	return stalled, slots
}

func stallCause(stalled []Lag, slots int) Cause {
	l := stalled[0]
	where := fmt.Sprint("at offset ", l.Committed)
	if l.Committed < 0 {
		where = "without a commit"
	}
	text := fmt.Sprintf("Partition %s/%d has stayed %s for at least %s, while others advance. Its consumer",
		l.Topic, l.Partition, where, seconds(float64(slots)*activity.Interval.Seconds()))
	if l.Member != "" {
		text += ", " + l.Member + ","
	}
	text += " may hang, retry one record or have paused the partition."
	if len(stalled) > 1 {
		text += " The same holds for " + wording.Count(int64(len(stalled)-1), "other partition") + "."
	}
	return Cause{"blocked", text}
}
