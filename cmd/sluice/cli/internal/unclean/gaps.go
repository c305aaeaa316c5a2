package unclean

import "github.com/sluicelog/sluice/log/salvage"

// doubtsGaps reports whether the gaps between a copy's segments may be lost segments. Those of an intact log are trusted,
// as its broker trusts them.
func (c *candidate) doubtsGaps() bool { return len(c.Gaps) > 0 && (c.Problem != "" || !c.inUse) }

// judgeGaps ends a run at each doubted gap if neither the topic's settings nor the batches show compaction.
func (c *candidate) judgeGaps(a assignment) {
	if c.gapsAreLost = c.doubtsGaps() && a.Uncompacted && !c.Sparse; c.gapsAreLost {
		c.Runs = c.RunsBetweenGaps()
	}
}

// withinGaps returns the offsets that a copy may hold in the doubted gaps which the chosen copy keeps as compacted.
func (c *candidate) withinGaps(chosen *candidate, kept salvage.Range) (held []salvage.Range) {
	if c == chosen || !chosen.doubtsGaps() {
		return nil
	}

	kept = c.shared(chosen, kept) // beyond lists the rest.
	for _, r := range c.RunsBetweenGaps() {
		for _, gap := range chosen.Gaps {
			held = append(held, nonEmpty(r.Within(gap.Start, gap.End).Within(kept.Start, kept.End))...)
		}
	}
	return held
}
