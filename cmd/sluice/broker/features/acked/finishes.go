package acked

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// stepsPerDelay bounds the entries of a partition. A record can stay longer than its delay by one step.
const stepsPerDelay = 32

// finish says that the records before an offset were finished no later than a time, which may be up to a step ahead.
type finish struct {
	Before kafkaproto.Offset `json:"before"`
	Ms     int64             `json:"ms"`

	// knownMs is the monotonic time since which this process has known the finish. As in clock.Future, the delay also
	// counts from then, so a wrong Ms postpones nothing for long and need not be changed.
	knownMs int64
	known   bool
}

// moment is the present: the earliest and the latest plausible time, and the monotonic one.
type moment struct{ earliestMs, latestMs, steadyMs int64 }

// finishes is the finishes of one partition, in ascending order of Before.
type finishes []finish

// below removes what the finishes say of the offsets from end on.
func (all finishes) below(end kafkaproto.Offset) finishes {
	i := slices.IndexFunc(all, func(f finish) bool { return f.Before >= end })
	if i < 0 {
		return all
	}
	last := all[i]
	last.Before = end
	return append(all[:i:i], last)
}

// observe returns the finishes after a round has found exactly the records before an offset finished, and the offset
// before which the delay has passed. It does not modify the receiver.
func (all finishes) observe(finished kafkaproto.Offset, now moment, delayMs int64) (next finishes, due kafkaproto.Offset) {
	newest := finish{Before: finished, Ms: now.latestMs + delayMs/stepsPerDelay}
	for _, f := range append(slices.Clip(all.below(finished)), newest) {
		isNew := f == newest
		if !f.known {
			f.known, f.knownMs = true, now.steadyMs
		}

		last := len(next) - 1
		passed := max(now.earliestMs-f.Ms, now.steadyMs-f.knownMs) >= delayMs
		earlierPassed := last < 0 || next[last].Before == due
		switch {
		case last >= 0 && f.Before == next[last].Before:
		case passed && earlierPassed:
			next, due = append(next[:0], f), f.Before
		case isNew && last >= 0 && now.latestMs <= next[last].Ms && next[last].Ms <= newest.Ms: // within the last step
			f.Ms = next[last].Ms
			next[last] = f
		default:
			next = append(next, f)
		}
	}
	return next, due
}
