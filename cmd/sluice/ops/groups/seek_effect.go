package groups

import (
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
)

// Effect says which records the reset repeats and skips. Like the lag, it counts from the log start in a partition
// without a committed offset.
func (p SeekPlan) Effect() string {
	var repeated, skipped, uncommitted int64
	for _, m := range p.Moves {
		next := min(max(m.From, m.start), m.End)
		repeated += max(next-m.To, 0)
		skipped += max(m.To-next, 0)
		if m.From < 0 && m.To > next {
			uncommitted++
		}
	}

	text := fmt.Sprintf("the group will read %s again and skip %s", wording.UpTo(repeated, "record"), wording.UpTo(skipped, "record"))
	if p.to.Whence == offsets.AtTime {
		text = "reset to " + p.to.Time() + ", " + text
	}
	if uncommitted > 0 {
		text += ", counted from the log start in " + wording.Count(uncommitted, "partition") + " without a committed offset"
	}
	return text
}

// Repeat replaces the new offsets with those of an earlier preview, so that the reset passes no record that has arrived since.
// It reports false if the group's offsets or partitions are no longer those of the preview.
func (p SeekPlan) Repeat(shown []Move) bool {
	sameOrigin := func(a, b Move) bool { return a.Topic == b.Topic && a.Partition == b.Partition && a.From == b.From }
	if !slices.EqualFunc(p.Moves, shown, sameOrigin) {
		return false
	}

	for i := range p.Moves {
		p.Moves[i].To = shown[i].To
	}
	return true
}
