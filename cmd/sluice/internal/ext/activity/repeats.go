package activity

import (
	"hash/maphash"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

const (
	// A subject persists once it has occurred minRepeats times over minRepeatSpan. A client that checks for a topic
	// and then creates it stays below both.
	minRepeats    = 3
	minRepeatSpan = 10 * time.Second
	// maxRepeatGap is twice the default interval at which clients refresh their metadata.
	maxRepeatGap = 10 * time.Minute
	maxRepeats   = 4096
)

// repeats tracks subjects by their hash, so that it keeps no text of a client.
type repeats map[uint64]repeat

type repeat struct {
	first, last time.Duration // monotonic
	count       int
}

var repeatSeed = maphash.MakeSeed()

// Persists counts an occurrence of something that is normal for a moment, and reports whether it keeps occurring.
func (l *Decisions) Persists(s Subject, c clock.Clock) bool {
	key := maphash.Comparable(repeatSeed, s)
	now := c.Steady()
	l.mu.Lock()
	defer l.mu.Unlock()

	r, known := l.repeats[key]
	if l.repeats == nil || (!known && len(l.repeats) >= maxRepeats) { // A subject that persists is soon counted again.
		l.repeats = make(repeats)
	}
	if !known || now-r.last > maxRepeatGap {
		r = repeat{first: now}
	}
	r.last = now
	r.count++
	l.repeats[key] = r
	return r.count >= minRepeats && now-r.first >= minRepeatSpan
}
