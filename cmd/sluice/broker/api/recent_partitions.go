package api

import "time"

// openingWithin is how long a new partition may take for its first election, and for its followers' first responses.
const openingWithin = 5 * time.Second

// recentPartitions are the last partitions of a topic, which this broker has just opened or learned of.
type recentPartitions struct {
	first int
	until time.Duration // by the monotonic clock
}

// recentOf compares two generations of a topic. was is nil for a new topic.
func recentOf(was, t *Topic, now time.Duration) recentPartitions {
	if was == nil {
		return recentPartitions{until: now + openingWithin}
	}

	known := len(was.Partitions) - was.queued
	switch {
	case len(t.Partitions)-t.queued <= known:
		return was.recent
	case now < was.recent.until:
		return recentPartitions{first: was.recent.first, until: now + openingWithin}
	}
	return recentPartitions{first: known, until: now + openingWithin}
}

func (r recentPartitions) has(n int, now time.Duration) bool { return n >= r.first && now < r.until }
