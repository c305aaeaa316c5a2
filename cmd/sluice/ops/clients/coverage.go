package clients

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/config"
)

// Coverage says what a result can prove. Rows can be older than SinceMs.
type Coverage struct {
	// WatchedMs is the least time that a broker which answered has recorded without a gap. Downtime does not count.
	WatchedMs int64 `json:"watched_ms"`
	// SinceMs is the present less WatchedMs.
	SinceMs int64 `json:"since_ms"`
	// Missing has a sentence for each broker whose history is absent.
	Missing []string `json:"missing"`
	// Gaps has the latest first.
	Gaps []Gap `json:"gaps"`
	// Hidden is true if rows are omitted, because the caller may not describe their resources.
	Hidden bool `json:"hidden"`
	// Merged is true if a memory limit has cost some rows their client, their resource's name or their user.
	Merged bool `json:"merged"`
	// Truncated is true if a broker has listed only uses.MaxClients clients.
	Truncated bool `json:"truncated"`

	answered bool
	brokers  []record
}

// Gap is a time that the history of one broker does not cover.
type Gap struct {
	Broker int32 `json:"broker"`
	uses.Gap
}

func coverageOf(responses []calls.Reply[uses.Report], now time.Time) Coverage {
	c := Coverage{Missing: []string{}, Gaps: []Gap{}}
	var known []int32
	for _, r := range responses {
		known = append(known, r.Broker)
	}

	for _, r := range responses {
		if r.Value.Off {
			r.Err = fmt.Errorf("broker %d has %s=false", r.Broker, config.ClientHistoryKey)
		}
		if r.Err != nil {
			c.Missing = append(c.Missing, r.Err.Error())
			continue
		}
		for _, id := range r.Value.Brokers {
			if !slices.Contains(known, int32(id)) {
				known = append(known, int32(id))
				c.Missing = append(c.Missing, fmt.Sprintf("broker %d is down", id))
			}
		}
		for _, g := range r.Value.Gaps {
			c.Gaps = append(c.Gaps, Gap{Broker: r.Broker, Gap: g})
		}

		c.brokers = append(c.brokers, record{watchedMs: r.Value.WatchedMs, gaps: r.Value.Gaps})

		if !c.answered || r.Value.WatchedMs < c.WatchedMs {
			c.WatchedMs = r.Value.WatchedMs
		}
		c.answered = true
		c.Hidden = c.Hidden || r.Value.Hidden
		c.Truncated = c.Truncated || r.Value.Truncated
	}

	slices.SortStableFunc(c.Gaps, func(a, b Gap) int { return time.UnixMilli(b.ToMs).Compare(time.UnixMilli(a.ToMs)) })
	c.SinceMs = now.UnixMilli() - c.WatchedMs
	return c
}

// Answered reports whether any broker has sent its history.
func (c Coverage) Answered() bool { return c.answered }

// Doubt says why a client of the last period may have no row, or is empty. It ignores Hidden and Merged.
func (c Coverage) Doubt(period time.Duration) string {
	switch {
	case len(c.Missing) > 0:
		return strings.Join(c.Missing, "; ")
	case c.WatchedMs < period.Milliseconds():
		return "the history is complete for only " + Age(c.WatchedMs)
	}
	return ""
}

// Notes returns the sentences that go with every answer: since when it knows, and what it lacks. Escape them for display.
func (c Coverage) Notes() (notes []string) {
	if c.answered {
		since := "The history covers the last " + Age(c.WatchedMs) + "."
		at := slices.IndexFunc(c.Gaps, func(g Gap) bool { return !g.Harmless })
		if at >= 0 && c.WatchedMs < uses.Retention.Milliseconds() {
			since += " " + c.Gaps[at].sentence()
		}
		notes = append(notes, since)
	}

	for _, why := range c.Missing {
		notes = append(notes, "It is incomplete: "+why+".")
	}
	if c.Hidden {
		notes = append(notes, "It omits the resources that you may not describe.")
	}
	if c.Merged {
		notes = append(notes, "At the memory limit, rows of the heaviest users have lost details.")
	}
	if c.Truncated {
		notes = append(notes, fmt.Sprintf("Each broker lists at most %d clients.", uses.MaxClients))
	}
	return notes
}

func (g Gap) sentence() string {
	if g.FromMs == 0 {
		return fmt.Sprintf("Earlier clients may be missing on broker %d: %s.", g.Broker, g.Cause)
	}
	return fmt.Sprintf("Before that, broker %d may have missed clients for %s: %s.", g.Broker, atMost(g.ToMs-g.FromMs), g.Cause)
}

// Age rounds a duration down to its largest unit.
func Age(ms int64) string {
	for _, unit := range [...]int64{24 * 3_600_000, 3_600_000, 60_000} {
		if ms >= unit {
			return wording.Millis(ms - ms%unit)
		}
	}
	return fmt.Sprintf("%d s", max(ms, 0)/1000)
}
