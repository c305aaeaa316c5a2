package groups

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/controller/quota"
)

// A partition or member is blamed if it has hotPercent of a group's lag, and at least minHotLag records.
const hotPercent, minHotLag = 90, 100

// slowAdvice says what would help a group that does not keep up.
func slowAdvice(g *Detail, p *pace) string {
	if limits := quotaText(g, p.throttles) + hotPartitionText(g); limits != "" {
		return limits
	}
	if uneven := g.UnevenAssignment(); uneven != "" {
		return " " + uneven
	}
	if slow := slowMemberText(g); slow != "" {
		return slow
	}
	if idle, _ := g.idleMembers(); idle > 0 {
		return fmt.Sprintf(" No partition is left for %d of %d members. Speed up the consumers, or add partitions.", idle, len(g.Members))
	}
	return " Speed up the consumers, or add more, up to one per partition."
}

// idleMembers counts the members without a partition, and the partitions of the busiest member. It counts nothing
// during a rebalance, or if the group does not give each partition to one member.
func (g *Detail) idleMembers() (idle, most int) {
	if g.State != "Stable" || g.ProtocolType != "consumer" {
		return 0, 0
	}
	for _, m := range g.Members {
		most = max(most, m.Partitions)
		if m.Partitions == 0 {
			idle++
		}
	}
	return idle, most
}

// UnevenAssignment explains why members are idle while another has several partitions. Otherwise it returns "".
func (g *Detail) UnevenAssignment() string {
	idle, most := g.idleMembers()
	if idle == 0 || most < 2 {
		return ""
	}

	advice := "Check that all members subscribe to the same topics."
	if g.Protocol == "range" && g.Type == string(groupadmin.Consumer) {
		advice = "Unless the consumers join topics by partition, set their group.remote.assignor to uniform."
	} else if g.Protocol == "range" {
		advice = "Unless the consumers join topics by partition, set their partition.assignment.strategy to the round-robin assignor."
	}
	return fmt.Sprintf("The %s assignor leaves %d of %d members idle while another has %d partitions, so more members would not help. %s",
		g.Protocol, idle, len(g.Members), most, advice)
}

// quotaText names a quota that throttles the group's consumers. Like hotPartitionText, it returns "" or sentences to append.
func quotaText(g *Detail, throttles []activity.Throttle) string {
	var first activity.Throttle
	var clients []string
	for _, t := range throttles {
		isMember := func(m Member) bool {
			return strings.HasPrefix(m.ClientID, t.ClientID) && strings.TrimPrefix(m.Host, "/") == t.Host // Brokers shorten a long id.
		}
		if len(g.Members) > 0 && !slices.ContainsFunc(g.Members, isMember) {
			continue
		}
		if first = cmp.Or(first, t); t.Quota == first.Quota && t.Entity == first.Entity {
			clients = append(clients, t.ClientID+"@"+t.Host)
		}
	}
	if len(clients) == 0 {
		return ""
	}

	name := first.Quota
	switch {
	case first.Entity == "":
	case first.Quota == quota.Fetch.String():
		name += fmt.Sprintf(" of %s (%s/s per broker)", first.Entity, wording.Bytes(int64(first.Limit)))
	default:
		name += fmt.Sprintf(" of %s (%g %%)", first.Entity, first.Limit)
	}
	return fmt.Sprintf(" The quota %s throttles %s. Raise it with sluice quota set; more consumers under the same quota would not help.",
		name, wording.SomeOf(slices.Compact(clients)))
}

// hotPartitionText names a partition that has nearly all of the lag, although its topic has others. The members of a share
// group can read one partition together.
func hotPartitionText(g *Detail) string {
	if g.Type == string(groupadmin.Share) || len(g.Partitions) == 0 {
		return ""
	}

	hot := slices.MaxFunc(g.Partitions, func(a, b Lag) int { return cmp.Compare(a.Lag, b.Lag) })
	var inTopic, ofMember int
	for _, l := range g.Partitions {
		if l.Topic == hot.Topic {
			inTopic++
		}
		if l.Member == hot.Member {
			ofMember++
		}
	}
	percent := int(100 * float64(hot.Lag) / float64(max(g.Lag, 1)))
	unread := hot.Member == "" && len(g.Members) > 0
	if inTopic == 1 || unread || hot.Lag < minHotLag || percent < hotPercent {
		return ""
	}

	text := fmt.Sprintf(" Partition %s/%d has %d %% of the lag, and only one consumer can read it. "+
		"Speed up %s, or spread the keys more evenly.", hot.Topic, hot.Partition, percent, cmp.Or(g.readerOf(hot), "that consumer"))
	if ofMember > 1 && len(g.Members) < len(g.Partitions) {
		text += " More consumers could only take over its other partitions."
	}
	return text
}

// slowMemberText names a member that has nearly all of the lag, although other members have partitions too.
func slowMemberText(g *Detail) string {
	lagOf := make(map[string]int64)
	var slowest Lag
	for _, l := range g.Partitions {
		if l.memberID == "" {
			continue
		}
		lagOf[l.memberID] += l.Lag
		if lagOf[l.memberID] > lagOf[slowest.memberID] {
			slowest = l
		}
	}

	lag := lagOf[slowest.memberID]
	percent := int(100 * float64(lag) / float64(max(g.Lag, 1)))
	if len(lagOf) < 2 || lag < minHotLag || percent < hotPercent {
		return ""
	}
	return fmt.Sprintf(" Member %s has %d %% of the lag. Find what slows it, or whether its partitions get more records than the others.",
		g.readerOf(slowest), percent)
}

// readerOf names the member that reads a partition. It adds the member id if another member has the same name.
func (g *Detail) readerOf(l Lag) string {
	if slices.ContainsFunc(g.Partitions, func(other Lag) bool { return other.Member == l.Member && other.memberID != l.memberID }) {
		return l.Member + " (" + l.memberID + ")"
	}
	return l.Member
}

// blockedText names a transaction by its id, or else by its producer. Either can be hidden, or arrive too late.
func blockedText(l Lag) string {
	b := l.BlockedBy
	subject := "An open transaction"
	if b.TransactionalID != "" {
		subject = "The open transaction " + b.TransactionalID
	} else if b.ProducerID != nil {
		subject = fmt.Sprint("The open transaction of producer ", *b.ProducerID)
	}
	return fmt.Sprintf("%s stops read_committed consumers of %s/%d at offset %d.", subject, l.Topic, l.Partition, b.Offset)
}
