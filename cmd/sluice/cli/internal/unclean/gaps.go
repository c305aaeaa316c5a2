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

// fillsGap reports whether a copy may have records in a doubted gap that the chosen copy keeps as compacted.
func (c *candidate) fillsGap(chosen *candidate, kept salvage.Range) bool {
	if c == chosen || !chosen.doubtsGaps() {
		return false
	}

	for _, r := range c.RunsBetweenGaps() {
		for _, gap := range chosen.Gaps {
			if r.Within(gap.Start, gap.End).Within(kept.Start, kept.End).Len() > 0 {
				return true
			}
		}
	}
	return false
}
