package placement

import (
	"fmt"
	"strings"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// String says the move and why, in one line:
//
//	orders-3: [1 2 3] -> [4 2 3], copies 1.2 GiB: broker 1 is drained
func (m Move) String() string {
	what := "copies " + size(float64(m.Copy))
	if sameSet(m.From, m.To) || m.Reverts() {
		what = "copies nothing"
	}
	return fmt.Sprintf("%s-%d: %v -> %v, %s: %s", m.Topic, m.Partition.Partition, m.From, m.To, what, m.Reason())
}

// Reason says why the partition moves: "broker 1 is drained".
func (m Move) Reason() string {
	switch m.Cause {
	case CauseLost:
		return fmt.Sprintf("broker %d is lost", m.Broker)
	case CauseDrain:
		return fmt.Sprintf("broker %d is draining", m.Broker)
	case CauseSpace:
		return fmt.Sprintf("broker %d is low on disk space", m.Broker)
	case CauseRack:
		return fmt.Sprintf("the replica on broker %d shares its rack with another replica", m.Broker)
	case CauseLeaderRack:
		return "the replicas follow sluice.leader.racks"
	case CauseLeaderShare:
		return fmt.Sprintf("broker %d has more than its share of the leaders under sluice.leader.racks", m.Broker)
	case CauseStopped:
		return fmt.Sprintf("the copy to broker %d is stopped, because its disk is filling", m.Broker)
	case CauseReturned:
		return fmt.Sprintf("broker %d is available again, and keeps its replica", m.Broker)
	case CauseSuccessor:
		return fmt.Sprintf("broker %d would take over too many partitions if their leader stopped", m.Broker)
	case CauseTopic:
		return leadsOf(m.Broker, m.Spreads, m.Value, m.Mean)
	}
	return uneven(m.Broker, m.Measure, m.Value, m.Mean)
}

func counted(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// uneven compares a broker with the mean.
func uneven(b kafkaproto.NodeID, m Measure, value, mean float64) string {
	return fmt.Sprintf("broker %d %s %s, the mean is %s", b, m.verb(), m.amount(value), m.amount(mean))
}

// leadsOf compares a broker's leaders of a topic with its share.
func leadsOf(b kafkaproto.NodeID, topic string, value, share float64) string {
	return fmt.Sprintf("broker %d has %s of %s, the mean is %s", b, Leaders.amount(value), topic, Leaders.amount(share))
}

func (m Measure) verb() string {
	switch m {
	case Rate:
		return "serves"
	case Written:
		return "writes"
	}
	return "has"
}

// amount spells an amount of the measure, with its unit.
func (m Measure) amount(x float64) string {
	switch m {
	case Bytes:
		return size(x)
	case Rate, Written:
		return size(x) + "/s"
	}
	number := strings.TrimSuffix(fmt.Sprintf("%.1f", x), ".0")
	if number == "1" {
		return "1 " + strings.TrimSuffix(m.String(), "s")
	}
	return number + " " + m.String()
}

// size spells bytes.
func size(x float64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB"}
	at := 0
	for ; x >= 1024 && at < len(units)-1; at++ {
		x /= 1024
	}
	if at == 0 {
		return fmt.Sprintf("%.0f B", x)
	}
	return fmt.Sprintf("%.1f %s", x, units[at])
}

// String says in one line why something does not move.
func (h Held) String() string {
	switch h.Why {
	case WhyBalanced:
		return "replicas, bytes and leaders are balanced"
	case WhyLimit:
		return fmt.Sprintf("%s in progress: further ones wait", counted(h.Partitions, "reassignment is", "reassignments are"))
	case WhyAway:
		if h.Left > 0 {
			return fmt.Sprintf("broker %d is down with %s: waiting another %s for it to return", h.Broker,
				counted(h.Partitions, "replica", "replicas"), h.Left.Round(time.Second))
		}
		return fmt.Sprintf("broker %d is shutting down: waiting for it to return", h.Broker)
	case WhyLeaderless:
		return fmt.Sprintf("%s no leader and cannot be reassigned: restore a majority of the replicas",
			counted(h.Partitions, "partition has", "partitions have"))
	case WhyNoBroker:
		return fmt.Sprintf("%s reassignment, but every eligible broker already has a replica: add a broker",
			counted(h.Partitions, "partition needs", "partitions need"))
	case WhyNoSpace:
		if h.Broker >= 0 {
			return fmt.Sprintf("broker %d is low on disk space, and no other broker can take its replicas: "+
				"add a broker or disk space, or lower the retention", h.Broker)
		}
		if h.Space > 0 {
			return fmt.Sprintf("%s reassignment, but no eligible broker has the disk space: add a broker or disk space (%s), "+
				"or lower sluice.balancer.min.free.percent", counted(h.Partitions, "partition needs", "partitions need"), size(float64(h.Space)))
		}
		return fmt.Sprintf("%s reassignment, but no eligible broker has the disk space: add a broker or disk space",
			counted(h.Partitions, "partition needs", "partitions need"))
	case WhyLeaderRackFull:
		return fmt.Sprintf("%s a replica in a rack of sluice.leader.racks, but its brokers are low on disk space: "+
			"add a broker or disk space there", counted(h.Partitions, "partition needs", "partitions need"))
	case WhyTopic:
		return h.unevenTopics()
	case WhyNotLasting:
		return uneven(h.Broker, h.Measure, h.Value, h.Mean) + ", but only a difference in the sustained rates causes a move: " +
			"the plan uses each partition's peak of the last day that outlasted sluice.balancer.traffic.window.ms"
	case WhyHotPartition:
		return fmt.Sprintf("%s, and no move helps: partition %s-%d alone exceeds the mean; spread its records over more partitions",
			uneven(h.Broker, h.Measure, h.Value, h.Mean), h.Topic, h.Partition)
	case WhyNoMove:
		return uneven(h.Broker, h.Measure, h.Value, h.Mean) + ", but no reassignment helps: " + h.Refused.String()
	}
	return fmt.Sprintf("reason %d", h.Why)
}

func (h Held) unevenTopics() string {
	text := leadsOf(h.Broker, h.Topic, h.Value, h.Mean) + ", but no change of leader helps, and "
	if h.Refused == (Refused{}) {
		text += "only a busy topic is worth a copy"
	} else {
		text += "no reassignment: " + h.Refused.String()
	}
	if h.Partitions > 0 {
		text += fmt.Sprintf(" (%s uneven too)", counted(h.Partitions, "other topic is", "other topics are"))
	}
	return text
}

// String counts what was looked at.
func (r Refused) String() string {
	var parts []string
	add := func(n int, what string) {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, what))
		}
	}
	add(r.TooBig, "would not improve the balance")
	add(r.Worsens, "would unbalance another measure")
	add(r.Topic, "would unbalance a topic's leaders")
	add(r.Racks, "would put replicas in the same rack")
	add(r.LeaderRack, "would leave the rack that sluice.leader.racks prefers")
	add(r.Space, "would leave too little disk space")
	add(r.Saturated, "would copy to or from a saturated disk")
	add(r.Busy, "are already being reassigned or have no leader")
	if len(parts) == 0 {
		return "there are no candidates"
	}
	return strings.Join(parts, ", ")
}
