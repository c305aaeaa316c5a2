package main

import (
	"testing"
	"time"
)

func TestWorstSecondFindsStallAcrossWholeSeconds(t *testing.T) {
	var samples []progressSample
	var bytes int64
	for at := time.Duration(0); at <= 4*time.Second; at += 10 * time.Millisecond {
		if at <= 1500*time.Millisecond || at > 2250*time.Millisecond {
			bytes += 10
		}
		samples = append(samples, progressSample{at, bytes})
	}
	if got := worstSecond(samples); got != 250 {
		t.Errorf("worst second has %v bytes, want 250", got)
	}
}

func TestScheduleCountsLatencyFromDueTime(t *testing.T) {
	s := &schedule{every: time.Second, warm: 2 * time.Second, spell: 3 * time.Second, start: time.Now().Add(-time.Minute)}
	for due, ok := s.next(); ok; due, ok = s.next() {
		s.acknowledged(due)
	}
	if len(s.latencies) != 3 || s.latencies[2] < 56_000 {
		t.Errorf("latencies of a sender that is a minute late: %v ms, want three of at least 56,000", s.latencies)
	}
}
