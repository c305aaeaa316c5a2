package store

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/internal/commit"
)

func TestLargeRoundIsNoStall(t *testing.T) {
	for expected, stalledAt := range map[time.Duration]time.Duration{
		0:                stallAfter,
		time.Second:      stallAfter,
		10 * time.Second: 40 * time.Second,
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

// These rounds were measured on healthy volumes of 16 MiB/s, under 32 MB/s with acks=0.
func TestFloodIsNoStall(t *testing.T) {
	for expectedMs, tookMs := range map[int]int{3199: 5142, 6696: 11793, 8419: 12768, 8490: 18883} {
		expected, took := time.Duration(expectedMs)*time.Millisecond, time.Duration(tookMs)*time.Millisecond
		if limit := stallAfter + allowance(commit.Reading{Expected: expected}); took >= limit {
			t.Errorf("a round whose own bytes need %v has taken %v, and counts as stalled after %v", expected, took, limit)
		}
	}
}
