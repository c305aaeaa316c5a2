package queuecheck

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Rule names a guarantee of queues.
type Rule string

// The rules that Check applies to each group.
const (
	Finished     Rule = "finished"    // every record is accepted or has a dead letter
	Final        Rule = "final"       // no record is delivered after a confirmed accept or reject
	KeyOrder     Rule = "key-order"   // the records of a key are delivered one at a time, in offset order
	DeadLettered Rule = "dead-letter" // exactly the rejected and exhausted records have dead letters, which are copies
	NotEarly     Rule = "not-early"   // no record is delivered before its delay header allows
	Retained     Rule = "retained"    // the log start never passes an unfinished record
	Genuine      Rule = "genuine"     // only committed records are delivered, unchanged
)

// Violation is one record that breaks a rule.
type Violation struct {
	Rule  Rule
	Group string
	Position
	Detail string
}

// String describes the violation in one line.
func (v Violation) String() string {
	return fmt.Sprintf("%s: group %s, partition %d, offset %d: %s", v.Rule, v.Group, v.Partition, v.Offset, v.Detail)
}

// Check returns the violations in a complete history.
func Check(h *History) []Violation {
	var found []Violation
	for _, g := range h.Groups {
		c := checker{group: g}
		type partitionKey struct {
			partition int32
			key       string
		}
		previous := map[partitionKey]*trace{}
		for _, t := range c.traces(h) {
			c.outcome(t)
			c.deliveries(t)
			c.retention(t, h.LogStarts)
			if key := (partitionKey{t.Partition, t.Key}); g.KeyOrder && t.Key != "" {
				c.order(previous[key], t)
				if len(t.deliveries) > 0 {
					previous[key] = t
				}
			}
		}
		found = append(found, c.found...)
	}
	return found
}

// trace is what happened to one record in one group.
type trace struct {
	Record
	deliveries []*Delivery
	dead       bool // it has a dead letter
	exhausted  bool // its dead letter reports the delivery limit
}

func (t *trace) sent(ack Ack) bool {
	return slices.ContainsFunc(t.deliveries, func(d *Delivery) bool { return d.Ack == ack })
}

// requestedAfter reports whether a fetch that began after the given time received the record.
func (t *trace) requestedAfter(at time.Time) bool {
	return slices.ContainsFunc(t.deliveries, func(d *Delivery) bool { return d.Requested.After(at) })
}

// unfinishedAt reports whether the record was certainly unfinished. Lost fetch responses count towards the delivery
// limit, so an exhausted record may have finished at any time after its last observed delivery.
func (t *trace) unfinishedAt(at time.Time) bool {
	acked := slices.ContainsFunc(t.deliveries, func(d *Delivery) bool { return d.final() && !d.AckSent.After(at) })
	return !acked && !t.exhausted || t.requestedAfter(at)
}

type checker struct {
	group Group
	found []Violation
}

func (c *checker) report(rule Rule, at Position, detail string) {
	c.found = append(c.found, Violation{rule, c.group.Name, at, detail})
}

// traces groups the history by record, in offset order, and reports what matches no record.
func (c *checker) traces(h *History) []*trace {
	all, byPosition := make([]*trace, len(h.Records)), map[Position]*trace{}
	for i, r := range h.Records {
		all[i] = &trace{Record: r}
		byPosition[r.Position] = all[i]
	}
	for _, d := range h.Deliveries {
		switch t := byPosition[d.Position]; {
		case d.Group != c.group.Name:
		case t == nil || t.Value != d.Value:
			c.report(Genuine, d.Position, fmt.Sprintf("delivered %q, which was not committed there", d.Value))
		default:
			t.deliveries = append(t.deliveries, d)
		}
	}
	for _, d := range h.DeadLetters {
		switch t := byPosition[d.Position]; {
		case d.Group != c.group.Name:
		case t == nil || t.Value != d.Value:
			c.report(DeadLettered, d.Position, fmt.Sprintf("the dead letter holds %q, which was not committed there", d.Value))
		default:
			t.dead, t.exhausted = true, t.exhausted || d.Deliveries >= c.group.DeliveryLimit
		}
	}
	slices.SortStableFunc(all, func(a, b *trace) int { return cmp.Compare(a.Offset, b.Offset) })
	return all
}

// outcome allows a dead letter for an accepted record: as in Kafka, a late accept below the start offset succeeds
// without effect.
func (c *checker) outcome(t *trace) {
	switch {
	case t.dead && !t.exhausted && !t.sent(Reject):
		c.report(DeadLettered, t.Position, "has a dead letter, but was neither rejected nor at the delivery limit")
	case t.dead || t.sent(Accept):
	case t.sent(Reject) || len(t.deliveries) >= c.group.DeliveryLimit:
		c.report(DeadLettered, t.Position, "was archived without a dead letter")
	default:
		c.report(Finished, t.Position, fmt.Sprintf("was neither accepted nor archived after %d deliveries", len(t.deliveries)))
	}
}

func (c *checker) deliveries(t *trace) {
	for _, d := range t.deliveries {
		if c.group.Delays && d.BrokerTime.Before(t.NotBefore) {
			c.report(NotEarly, t.Position, fmt.Sprintf("was delivered %s early", t.NotBefore.Sub(d.BrokerTime)))
		}
		if d.final() && !d.Confirmed.IsZero() && t.requestedAfter(d.Confirmed) {
			c.report(Final, t.Position, "was delivered again after its acknowledgement was confirmed at "+stamp(d.Confirmed))
		}
	}
}

func (c *checker) order(before, t *trace) {
	for _, d := range t.deliveries {
		if before != nil && before.unfinishedAt(d.Received) {
			c.report(KeyOrder, t.Position, fmt.Sprintf("was delivered at %s, while offset %d with key %q was unfinished",
				stamp(d.Received), before.Offset, t.Key))
			return
		}
	}
}

func (c *checker) retention(t *trace, starts []LogStart) {
	for _, s := range starts {
		if s.Partition == t.Partition && s.Offset > t.Offset && t.unfinishedAt(s.Seen) {
			c.report(Retained, t.Position, fmt.Sprintf("was unfinished at %s, when the log start was %d", stamp(s.Seen), s.Offset))
			return
		}
	}
}

func stamp(t time.Time) string { return t.UTC().Format("15:04:05.000") }
