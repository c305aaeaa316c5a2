package ownership

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

const (
	// writeGap separates two writes of the owner object, because GCS and R2 allow one per second and key.
	writeGap = 1100 * time.Millisecond
	// maxRetryGap bounds the backoff of failed renewals. Each takes one of the tokens that the metadata keeps.
	maxRetryGap = 15 * time.Second
)

// machine is what one process remembers between readings. Times are by the monotonic clock.
type machine struct {
	interval, lease time.Duration
	started         time.Duration
	inherited       []string // the tokens in the metadata when the process started

	fence      string // in the last reading
	fenceSince time.Duration
	nextWrite  time.Duration
	quietUntil time.Duration // after the last write by this process
	failures   int           // of renewals in a row
}

// observe takes a reading that ended at now, and reports whether it grants a lease if its token is known.
func (m *machine) observe(r reading, now time.Duration) bool {
	if r.Fence != m.fence {
		m.fence, m.fenceSince = r.Fence, now
	}
	return r.Token != "" && r.Fence == "" && !r.First && !slices.Contains(m.inherited, r.Token)
}

// renewal reports whether the active controller replaces the token that it has just read, and with which fence.
func (m *machine) renewal(r reading, claim meta.RemoteOwner, now time.Duration, nowMs int64) (due bool, fence string) {
	patience := 2 * m.interval
	switch {
	case m.pause(r, now, nowMs) > 0:
		return false, ""
	case !slices.Contains(claim.Tokens, r.Token):
		return r.empty && !claim.Established && now >= m.nextWrite, ""
	case slices.Contains(m.inherited, r.Token) && now < m.started+patience && nowMs < r.WrittenMs+patience.Milliseconds():
		return false, ""
	case r.Fence != "" && now >= m.fenceSince+max(m.lease, r.lease()):
		return true, ""
	}
	return now >= m.nextWrite || r.First || !claim.Established, r.Fence
}

// pause is how long the owner object must not be written, after a write by any node or a failure.
func (m *machine) pause(r reading, now time.Duration, nowMs int64) time.Duration {
	if age := nowMs - r.WrittenMs; r.Token != "" && age >= 0 && age < m.gap().Milliseconds() {
		return max(m.quietUntil-now, m.gap()-units.Duration(age, time.Millisecond))
	}
	return m.quietUntil - now
}

func (m *machine) gap() time.Duration { return min(writeGap, m.interval/2) }

// wrote notes a renewal that was due at one time and has ended at another.
func (m *machine) wrote(due, ended time.Duration, failed bool) {
	if !failed {
		m.nextWrite, m.quietUntil, m.failures = due+m.interval, ended+m.gap(), 0
		return
	}
	m.quietUntil = ended + min(writeGap<<min(m.failures, 8), maxRetryGap, m.interval)
	m.nextWrite, m.failures = m.quietUntil, m.failures+1
}

// granted is the length of this node's lease from a reading. A later claimant waits only for the stated one (O4).
func (m *machine) granted(r reading) time.Duration {
	if r.lease() > 0 {
		return min(m.lease, r.lease())
	}
	return m.lease
}
