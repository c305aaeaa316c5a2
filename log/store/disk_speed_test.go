package store

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/internal/commit"
)

func TestLargeRoundIsNoStall(t *testing.T) {
	for expected, stalledAt := range map[time.Duration]time.Duration{
		0:                stallAfter,
		2 * time.Second:  stallAfter,
		10 * time.Second: 20 * time.Second,
		time.Hour:        stallAfter + maxAllowance,
	} {
		after := func(d time.Duration) commit.Reading {
			return commit.Reading{Running: d, Expected: expected, SegmentAgo: d, HasSegment: true}
		}

		before, _ := workedAgo(after(stalledAt - time.Millisecond))
		later, known := workedAgo(after(stalledAt + time.Millisecond))
		if !known || before > stallAfter || later < stallAfter {
			t.Errorf("a round that needs %v: around %v, the disk has worked %v and %v ago", expected, stalledAt, before, later)
		}
	}
}
