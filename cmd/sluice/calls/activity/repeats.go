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

	r, known := l.repeatLocked(key)
	if !known || now-r.last > maxRepeatGap {
		r = repeat{first: now}
	}
	r.last = now
	r.count++
	l.repeats[key] = r
	return r.count >= minRepeats && now-r.first >= minRepeatSpan
}

// Reaches counts an occurrence, and reports whether it is the n-th within a period. The count then begins again.
func (l *Decisions) Reaches(s Subject, n int, period time.Duration, c clock.Clock) bool {
	key := maphash.Comparable(repeatSeed, s)
	now := c.Steady()
	l.mu.Lock()
	defer l.mu.Unlock()

	r, known := l.repeatLocked(key)
	if !known || r.count >= n || now-r.first > period {
		r = repeat{first: now}
	}
	r.count++
	l.repeats[key] = r
	return r.count == n
}

// repeatLocked looks up a subject, and makes space for an unknown one.
func (l *Decisions) repeatLocked(key uint64) (r repeat, known bool) {
	r, known = l.repeats[key]
	if l.repeats == nil || (!known && len(l.repeats) >= maxRepeats) { // A subject that persists is soon counted again.
		l.repeats = make(repeats)
	}
	return r, known
}
