package combination

import (
	"fmt"
	"slices"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/queuecheck"
)

// groupRules are the settings of a share group that decide what it must receive.
type groupRules struct {
	queuecheck.Group
	topic           string
	filtered        bool
	readsAborted    bool
	copies          bool
	rejectMalformed bool
}

// letter is a dead letter and its timestamp.
type letter struct {
	queuecheck.DeadLetter
	written time.Time
}

// queueHistory is what one share group and the operator observed.
type queueHistory struct {
	deliveries []*queuecheck.Delivery
	letters    []letter
	starts     []queuecheck.LogStart
	promoted   time.Time // zero without a promotion
}

// checkQueue applies queuecheck to a group that has drained its queue.
func (l *ledger) checkQueue(g groupRules, seen queueHistory) (found []violation) {
	seen = seen.withoutRepeats()
	h := queuecheck.History{Groups: []queuecheck.Group{g.Group}, LogStarts: seen.starts}
	observed, lettered := map[string]queuecheck.Position{}, map[queuecheck.Position]bool{}
	for _, d := range seen.deliveries {
		observed[d.Value] = d.Position
	}
	for _, d := range seen.letters {
		observed[d.Value], lettered[d.Position] = d.Position, true
	}
	values, waived := map[queuecheck.Position]string{}, map[queuecheck.Position]bool{}
	for p, writes := range l.writes {
		if p.topic != g.topic {
			continue
		}
		for _, w := range writes {
			at, arrived := observed[w.value]
			if w.offset >= 0 {
				at = queuecheck.Position{Partition: p.number, Offset: w.offset}
			}
			switch {
			case g.filtered && !w.matches, w.outcome == aborted && !g.readsAborted, w.outcome == unknown && !arrived && !lettered[at]:
			case w.offset < 0 && !arrived:
			case w.trimmed:
				waived[at] = true
			case w.malformed && g.rejectMalformed:
				if waived[at] = true; !lettered[at] || slices.ContainsFunc(seen.deliveries, func(d *queuecheck.Delivery) bool { return d.Position == at }) {
					found = append(found, violation{queued, fmt.Sprintf("malformed-time: group %s, %+v: it needs a dead letter and no delivery", g.Name, at)})
				}
			default:
				values[at] = w.value
				h.Records = append(h.Records, queuecheck.Record{Position: at, Key: w.key, Value: w.value, NotBefore: w.notBefore})
			}
		}
	}
	h.Deliveries = slices.DeleteFunc(slices.Clone(seen.deliveries), func(d *queuecheck.Delivery) bool { return waived[d.Position] })
	for _, d := range seen.letters {
		if !g.copies && d.Value == "" {
			d.Value = values[d.Position]
		}
		if !waived[d.Position] {
			h.DeadLetters = append(h.DeadLetters, d.DeadLetter)
		}
	}
	for _, v := range queuecheck.Check(&h) {
		found = append(found, violation{queued, v.String()})
	}
	return found
}

// withoutRepeats drops the first life of each record that a group received again after a promotion. A mirror copies
// only a group's start offset, so finished records above it repeat. A repeat below the log start is still a violation.
func (h queueHistory) withoutRepeats() queueHistory {
	repeated := map[queuecheck.Position]bool{}
	for _, d := range h.deliveries {
		repeated[d.Position] = repeated[d.Position] || d.Received.After(h.promoted)
	}
	for _, d := range h.letters {
		repeated[d.Position] = repeated[d.Position] || d.written.After(h.promoted)
	}
	h.deliveries = slices.DeleteFunc(slices.Clone(h.deliveries), func(d *queuecheck.Delivery) bool {
		return repeated[d.Position] && d.Received.Before(h.promoted)
	})
	h.letters = slices.DeleteFunc(slices.Clone(h.letters), func(d letter) bool { return repeated[d.Position] && d.written.Before(h.promoted) })
	return h
}
