package ownership

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
)

// machine is what one process remembers between readings. Times are by the monotonic clock.
type machine struct {
	interval, lease time.Duration
	started         time.Duration
	inherited       []string // the tokens in the metadata when the process started

	fence      string // in the last reading
	fenceSince time.Duration
	nextWrite  time.Duration
}

// observe takes a reading that ended at now, and reports whether it grants a lease if its token is known.
func (m *machine) observe(r reading, now time.Duration) bool {
	if r.Fence != m.fence {
		m.fence, m.fenceSince = r.Fence, now
	}
	return r.Token != "" && r.Fence == "" && !slices.Contains(m.inherited, r.Token)
}

// renewal reports whether the active controller replaces the token that it has just read, and with which fence.
func (m *machine) renewal(r reading, claim meta.RemoteOwner, now time.Duration, nowMs int64) (due bool, fence string) {
	patience := 2 * m.interval
	switch {
	case !slices.Contains(claim.Tokens, r.Token):
		return r.empty && !claim.Established && now >= m.nextWrite, ""
	case slices.Contains(m.inherited, r.Token) && now < m.started+patience && nowMs < r.WrittenMs+patience.Milliseconds():
		return false, ""
	case r.Fence != "" && now >= m.fenceSince+m.lease:
		return true, ""
	}
	return now >= m.nextWrite || !claim.Established, r.Fence
}

// wrote notes a renewal that was due at now.
func (m *machine) wrote(now time.Duration) { m.nextWrite = now + m.interval }
