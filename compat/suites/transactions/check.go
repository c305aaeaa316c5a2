package transactions

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/compat/rigs/history"
)

// Violation is one broken rule.
type Violation = history.Violation

// written is a record with its transaction.
type written struct {
	*Write
	txn *Txn
}

// checker holds the indexes that the rules share.
type checker struct {
	h     *History
	sent  map[ID]written
	found []Violation
}

// Check compares a history with what is promised and returns every violation; none means that the run was
// clean.
func Check(h *History) []Violation {
	c := &checker{h: h, sent: map[ID]written{}}
	for _, t := range h.Txns {
		for i := range t.Writes {
			w := &t.Writes[i]
			c.sent[ID{t.Writer, t.Number, w.Index}] = written{w, t}
		}
	}
	for _, p := range slices.SortedFunc(maps.Keys(h.Final), comparePlaces) {
		c.log(p, h.Final[p])
		c.realTime(p)
	}
	c.whole()
	c.sessions()
	c.copies()
	c.neverBack("end back", h.Latest)
	c.neverBack("stable back", h.Stable)
	c.circles()
	for _, what := range h.Overdue {
		c.fail("open too long", Place{}, "%s", what)
	}
	return c.found
}

func comparePlaces(a, b Place) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

func (c *checker) fail(rule string, p Place, format string, args ...any) {
	c.found = append(c.found, Violation{Rule: rule, Place: p, What: fmt.Sprintf(format, args...)})
}

// shown is X1 for one record that somebody has read; false when it is not known.
func (c *checker) shown(p Place, e Entry) bool {
	w, ok := c.sent[e.ID]
	switch {
	case e.Alien != "" || !ok || w.Place != p || w.Of != e.Of:
		c.fail("invented", p, "offset %d holds %v %s, which was not sent", e.Offset, e.ID, e.Alien)
		return false
	case w.txn.Asked == 0:
		c.fail("aborted read", p, "%v was shown at %d: its commit was never asked for", e.ID, e.Offset)
	case e.At != 0 && e.At < w.txn.Asked:
		c.fail("early read", p, "%v was shown at %d before its commit was asked for", e.ID, e.Offset)
	}
	return true
}

// log is X3 and the first half of X5, for what is committed at the end.
func (c *checker) log(p Place, log []Entry) {
	at := map[ID]int64{}
	last := map[int32]ID{}
	for i, e := range log {
		if i > 0 && e.Offset <= log[i-1].Offset {
			c.fail("inconsistent", p, "offset %d comes behind %d", e.Offset, log[i-1].Offset)
		}
		if !c.shown(p, e) {
			continue
		}
		if first, again := at[e.ID]; again {
			c.fail("duplicated", p, "%v lies at %d and at %d", e.ID, first, e.Offset)
			continue
		}
		at[e.ID] = e.Offset
		if w := c.sent[e.ID]; w.End != 0 && w.Offset != e.Offset {
			c.fail("moved", p, "%v lies at %d and was acknowledged at %d", e.ID, e.Offset, w.Offset)
		}
		if c.sent[e.ID].txn.Asked == 0 {
			continue // It is an aborted read already, and its writer may have continued under another transactional id.
		}
		if before, ok := last[e.Writer]; ok && (e.Txn < before.Txn || e.Txn == before.Txn && e.Index < before.Index) {
			c.fail("reordered", p, "%v at %d lies behind %v", e.ID, e.Offset, before)
		}
		last[e.Writer] = e.ID
	}
}

// realTime is the second half of X5, for all that was acknowledged, committed or not.
func (c *checker) realTime(p Place) {
	var starts, ends []written
	for _, t := range c.h.Txns {
		for i := range t.Writes {
			if w := &t.Writes[i]; w.Place == p && w.End != 0 {
				starts = append(starts, written{w, t})
			}
		}
	}
	ends = slices.Clone(starts)
	slices.SortFunc(starts, func(a, b written) int { return cmp.Compare(a.Start, b.Start) })
	slices.SortFunc(ends, func(a, b written) int { return cmp.Compare(a.End, b.End) })
	highest, next := int64(-1), 0
	for _, w := range starts {
		for ; next < len(ends) && ends[next].End < w.Start; next++ {
			highest = max(highest, ends[next].Offset)
		}
		if w.Offset <= highest {
			c.fail("late", p, "record %d of %d/%d was sent after %d was acknowledged and has offset %d",
				w.Index, w.txn.Writer, w.txn.Number, highest, w.Offset)
		}
	}
}

// whole is X2. One record that somebody has seen makes all of its transaction mandatory.
func (c *checker) whole() {
	there := map[ID]bool{}
	for _, log := range c.h.Final {
		for _, e := range log {
			there[e.ID] = true
		}
	}
	for _, s := range c.h.Sessions {
		for _, e := range s.Entries {
			if !there[e.ID] {
				c.seenAndGone(s.Place, e)
			}
		}
	}
	for _, t := range c.h.Txns {
		some, missing := false, []*Write(nil)
		for i := range t.Writes {
			if there[ID{t.Writer, t.Number, t.Writes[i].Index}] {
				some = true
			} else {
				missing = append(missing, &t.Writes[i])
			}
		}
		switch {
		case len(missing) == 0:
		case t.Committed:
			c.fail("lost", missing[0].Place, "%d of %d records of %d/%d, which was committed, are missing",
				len(missing), len(t.Writes), t.Writer, t.Number)
		case some:
			c.fail("torn", missing[0].Place, "%d of %d records of %d/%d are missing, the others are there",
				len(missing), len(t.Writes), t.Writer, t.Number)
		}
	}
}

func (c *checker) seenAndGone(p Place, e Entry) {
	c.fail("unseen", p, "a reader saw %v at %d, which is not committed at the end", e.ID, e.Offset)
}

// around tells what a session read before its entry i, and what the log has there.
func (s *Session) around(i int, log []Entry, next int) string {
	text := fmt.Sprintf("it began at %d, and this is record %d of %d", s.From, i+1, len(s.Entries))
	if i > 0 {
		text += fmt.Sprintf(", behind %v at %d", s.Entries[i-1].ID, s.Entries[i-1].Offset)
	}
	if next < len(log) {
		text += fmt.Sprintf("; the log has %v at %d", log[next].ID, log[next].Offset)
	}
	return text
}

// sessions is X4, and X1 for when things were seen.
func (c *checker) sessions() {
	for _, s := range c.h.Sessions {
		log := c.h.Final[s.Place]
		next, _ := slices.BinarySearchFunc(log, s.From, func(e Entry, at int64) int { return cmp.Compare(e.Offset, at) })
		for i, e := range s.Entries {
			c.shown(s.Place, e)
			if next >= len(log) || log[next].record() != e.record() {
				c.fail("skipped", s.Place, "a reader got %v at %d where something else was next: %s", e.ID, e.Offset, s.around(i, log, next))
				break
			}
			next++
		}
	}
}

// copies is X6.
func (c *checker) copies() {
	for _, from := range slices.SortedFunc(maps.Keys(c.h.Copies), comparePlaces) {
		to := c.h.Copies[from]
		in, out := c.h.Final[from], c.h.Final[to]
		for i := range max(len(in), len(out)) {
			switch {
			case i >= len(out):
				c.fail("not copied", to, "%v was not copied, nor the %d behind it", in[i].ID, len(in)-i-1)
			case i >= len(in) || in[i].ID != out[i].Of:
				c.fail("miscopied", to, "offset %d holds a copy of %v where that of another was next", out[i].Offset, out[i].Of)
			default:
				continue
			}
			break
		}
	}
}

// neverBack is X8.
func (c *checker) neverBack(rule string, answers []Answer) {
	known := slices.Clone(answers)
	slices.SortFunc(known, func(a, b Answer) int { return cmp.Compare(a.End, b.End) })
	asked := slices.Clone(answers)
	slices.SortFunc(asked, func(a, b Answer) int { return cmp.Compare(a.Start, b.Start) })
	highest, next := map[Place]int64{}, 0
	for _, a := range asked {
		for ; next < len(known) && known[next].End < a.Start; next++ {
			k := known[next]
			highest[k.Place] = max(highest[k.Place], k.Offset)
		}
		if a.Offset < highest[a.Place] {
			c.fail(rule, a.Place, "it is %d after %d was known", a.Offset, highest[a.Place])
		}
	}
}
