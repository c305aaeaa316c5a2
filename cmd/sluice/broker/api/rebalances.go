package api

import (
	"strings"

	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/group"
)

const pollRemedy = "raise the consumer's max.poll.interval.ms, or lower its max.poll.records"

// rebalanceCauses explains the causes that the group coordinator reports.
var rebalanceCauses = map[string]samples.Rebalance{
	"joined":         {Explanation: "the member joined"},
	"rejoined":       {Explanation: "the member changed its subscription or asked for a rebalance"},
	"topics_changed": {Explanation: "the subscribed topics or the group's settings changed"},
	"left": {
		Explanation: "the member left",
		Remedy:      "if the consumer did not stop, it may have exceeded max.poll.interval.ms: raise that, or poll more often",
	},
	"evicted":   {Removed: true, Explanation: "an administrator removed the member"},
	"slow_poll": {Removed: true, Explanation: "the member did not poll in time", Remedy: pollRemedy},
	"session_timeout": {
		Removed: true, Explanation: "the member sent no heartbeat within its session timeout",
		Remedy: "look for a crash, a long pause or a network fault, or raise ",
	},
	"rebalance_timeout": {
		Removed: true, Explanation: "the member did not rejoin or give up its partitions within the rebalance timeout", Remedy: pollRemedy,
	},
	"coordinator_paused": {
		Removed: true, Explanation: "the member timed out while the coordinator was paused", Remedy: "check the broker's CPU and memory",
	},
	"join_timeout": {
		Removed: true, Explanation: "the new member waited too long for the others", Remedy: "look for a member that is slow to poll",
	},
}

// Rebalancing records an event of the group coordinator.
func (b *Broker) Rebalancing(e group.RebalanceEvent) {
	if e.Phase == group.RebalanceCompleted || e.Phase == group.RebalanceAbandoned {
		b.rebalances.End(e.Group, e.Phase == group.RebalanceCompleted, b.Clock)
		return
	}
	r, m := rebalanceCauses[string(e.Cause)], e.Member
	r.Cause, r.Overlaps, r.ClientReason = string(e.Cause), e.Phase == group.RebalanceExtended, e.Reason
	r.ClientID, r.InstanceID, r.Host = m.Client.ID, m.Instance, strings.TrimPrefix(m.Client.Host, "/")
	if r.Cause == "left" && m.Protocol == "share" { // Workers come and go.
		r.Remedy = ""
	}
	if r.Cause == "session_timeout" {
		setting := "the consumer's session.timeout.ms"
		if m.Protocol != "classic" {
			setting = "the group's " + string(m.Protocol) + ".session.timeout.ms"
		}
		if r.Remedy += setting; m.Instance != "" {
			r.Remedy += "; a static member also falls silent when it exceeds max.poll.interval.ms"
		}
	}
	if !b.rebalances.Start(e.Group, r, b.Clock) {
		return
	}
	s := samples.Subject{Kind: samples.GroupRebalanced, Code: r.Cause, ClientID: r.ClientID, Address: r.Host, Resource: acl.Group(e.Group).String()}
	if r.Removed {
		s.Kind = samples.MemberRemoved
	}
	b.decide(s, r.Text(), r.Remedy)
}

// ExpireRebalances forgets the rebalances of other groups than the coordinated ones after offsets.retention.minutes.
func (b *Broker) ExpireRebalances(coordinated []group.GroupStats) {
	ids := make([]string, len(coordinated))
	for i := range coordinated {
		ids[i] = coordinated[i].Group
	}
	b.rebalances.Expire(ids, b.Config.Broker().Offsets.Retention, b.Clock)
}

// RebalancesOf returns the last rebalances of a group that this broker has coordinated.
func (b *Broker) RebalancesOf(id string) []samples.Rebalance { return b.rebalances.Of(id) }
