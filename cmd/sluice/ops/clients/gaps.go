package clients

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

// record is what the history of one broker covers.
type record struct {
	watchedMs int64
	gaps      []uses.Gap // the oldest first
}

// gapsWithin returns the gaps that interrupt the last period of running time. The result is false if the history does not
// reach back that far, or if the length of a gap is unknown.
func (r record) gapsWithin(period time.Duration) (gaps []uses.Gap, known bool) {
	covered := r.watchedMs
	for _, g := range slices.Backward(r.gaps) {
		switch {
		case g.Harmless || covered >= period.Milliseconds():
		case g.BeforeMs == 0 || g.ToMs < g.FromMs:
			return nil, false
		default:
			gaps = append(gaps, g)
			covered += g.BeforeMs
		}
	}
	return gaps, covered >= period.Milliseconds()
}

// unrecorded returns for how long in the last period at least one broker may have missed a client. The result is false
// if there is no such bound.
func (c Coverage) unrecorded(period time.Duration) (ms int64, known bool) {
	var all []uses.Gap
	for _, b := range c.brokers {
		gaps, known := b.gapsWithin(period)
		if !known {
			return 0, false
		}
		all = append(all, gaps...)
	}

	slices.SortFunc(all, func(a, b uses.Gap) int { return cmp.Compare(a.FromMs, b.FromMs) })
	var countedTo int64
	for _, g := range all {
		ms += max(g.ToMs-max(g.FromMs, countedTo), 0)
		countedTo = max(countedTo, g.ToMs)
	}
	return ms, c.answered && len(c.Missing) == 0
}

// doubtBeyond is Doubt for a caller who accepts gaps up to a total length.
func (c Coverage) doubtBeyond(period, tolerated time.Duration) string {
	doubt := c.Doubt(period)
	ms, known := c.unrecorded(period)
	switch {
	case doubt == "" || !known:
		return doubt
	case tolerated > 0 && ms <= tolerated.Milliseconds():
		return ""
	}
	return "no use was seen, but " + atMost(ms) + " of the last " + wording.Millis(period.Milliseconds()) + " were not recorded"
}

// atMost rounds a duration up to whole seconds.
func atMost(ms int64) string {
	seconds := max((ms+999)/1000, 1)
	return "up to " + wording.Millis(seconds*1000)
}
