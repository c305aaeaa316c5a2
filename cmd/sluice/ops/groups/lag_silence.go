package groups

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
)

// RemoveSilent returns the command that removes the group's silent members.
func (g *Detail) RemoveSilent() string {
	return "sluice group remove-members " + inCommand(g.Name) + " --silent"
}

func deadlinesOf(report *activity.Report, group string) activity.Deadlines {
	if i := slices.IndexFunc(report.Deadlines, func(d activity.Deadlines) bool { return d.Group == group }); i >= 0 {
		return report.Deadlines[i]
	}
	return activity.Deadlines{}
}

// Silence describes a member that has stopped its heartbeats, or an unused member id.
func Silence(m activity.SilentMember) string {
	if m.Unused {
		return fmt.Sprintf("%s@%s was given a member id %s ago and has not joined with it", m.ClientID, m.Host, wholeSeconds(m.SilentMs))
	}
	return fmt.Sprintf("%s@%s has sent no heartbeat for %s, and is removed after %s",
		m.ClientID, m.Host, wholeSeconds(m.SilentMs), wholeSeconds(m.SilentMs+waitMs(m)))
}

// waitMs returns how much longer the group waits at most.
func waitMs(m activity.SilentMember) int64 { return cmp.Or(m.WaitMs, max(m.TimeoutMs-m.SilentMs, 0)) }

func wholeSeconds(ms int64) string { return seconds(float64(ms / 1000)) }

// silenceCause names the silent members and unused member ids for which the group waits.
func silenceCause(g *Detail, silent []activity.SilentMember) Cause {
	awaited := slices.DeleteFunc(slices.Clone(silent), func(s activity.SilentMember) bool { return !g.waitsFor(s) })
	if len(awaited) == 0 || g.sharedByLiveMember(silent) {
		return Cause{}
	}

	last := slices.MaxFunc(awaited, func(a, b activity.SilentMember) int { return cmp.Compare(waitMs(a), waitMs(b)) })
	wait := "The group waits up to " + wholeSeconds(waitMs(last)+999) + " more"
	if len(awaited) > 1 {
		wait += ", also for " + wording.Count(int64(len(awaited)-1), "other silent member")
	}

	if last.Unused {
		return Cause{"rebalancing", "Client " + Silence(last) + ". " + wait + ". To end the wait, run " + g.RemoveSilent() + "."}
	}
	return Cause{"stopped", "Member " + Silence(last) + ". " + wait + ". Look for a crash, a long pause or a network fault. " +
		"To end the wait, run " + g.RemoveSilent() + "."}
}

// waitsFor reports whether a silent member holds up a rebalance, or keeps work from the other members.
func (g *Detail) waitsFor(s activity.SilentMember) bool {
	if s.Unused {
		return g.State == "PreparingRebalance"
	}
	opaque := g.Type == string(groupadmin.Classic) && g.ProtocolType != "consumer" // Connect assigns tasks, not partitions.
	return g.State != "Stable" || opaque || slices.ContainsFunc(g.Members, func(m Member) bool { return m.ID == s.ID && m.Partitions > 0 })
}

// sharedByLiveMember reports whether a member of a share group that is not silent reads every partition, as in a queue.
func (g *Detail) sharedByLiveMember(silent []activity.SilentMember) bool {
	return g.Type == string(groupadmin.Share) && slices.ContainsFunc(g.Members, func(m Member) bool {
		return m.Partitions >= len(g.Partitions) && !slices.ContainsFunc(silent, func(s activity.SilentMember) bool { return s.ID == m.ID })
	})
}
