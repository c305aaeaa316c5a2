package group

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
)

// A member is silent after half of its session timeout without a heartbeat. If its interval is known, silentMs or two
// intervals are enough, whichever is longer. A client uses a new member ID at once, so that is silent after unusedMs.
//
// A classic member chooses its interval, which a new coordinator never learns if the member is dead. Without an interval,
// silentMs is enough only while a rebalance waits for the member.
const silentMs, unusedMs = 30_000, 5000

// Deadlines is what a group will lose if nothing changes.
type Deadlines struct {
	// OffsetsMs is when the first offset of a group without members expires, in milliseconds since 1970, or 0.
	OffsetsMs int64
	// Silent has the members that have stopped their heartbeats, the longest silence first.
	Silent []SilentMember
}

// SilentMember is a member that has sent no heartbeat for SilentMs, of a session timeout of TimeoutMs.
type SilentMember struct {
	ID, ClientID, Host  string
	SilentMs, TimeoutMs int64
	// WaitMs is how much longer the group waits at most. A rebalance timeout can come before the session timeout.
	WaitMs int64
	// Unused marks a member ID with which no member has joined.
	Unused bool
}

// Deadlines calls done once. It fails unless this broker is the coordinator of the group.
func (s *Service) Deadlines(group string, done func(Deadlines, error)) {
	query(s, group, func(m *Machine) (Deadlines, error) { return m.deadlines(group), nil }, done)
}

func (m *Machine) deadlines(id string) (d Deadlines) {
	g := m.find(id)
	if g == nil {
		return d
	}
	d.Silent = silentMembers(g.Sessions(), m.env.Now.Steady)
	if g.Summary().Empty {
		for _, k := range m.offsets.Keys(id, "") {
			if at, expires := m.expiry(g, k); expires && !m.outlastsRetention(k) {
				d.OffsetsMs = min(cmp.Or(d.OffsetsMs, at), at)
			}
		}
	}
	return d
}

func silentMembers(sessions []shard.Session, now int64) (silent []SilentMember) {
	for _, s := range sessions {
		if now-s.HeardAt <= patienceMs(s) {
			continue
		}
		end := s.HeardAt + s.TimeoutMs
		if s.AwaitedUntil != 0 {
			end = min(end, s.AwaitedUntil)
		}
		silent = append(silent, SilentMember{
			ID: s.Member, ClientID: s.Client.ID, Host: s.Client.Host,
			SilentMs: now - s.HeardAt, TimeoutMs: s.TimeoutMs, WaitMs: max(end-now, 0), Unused: s.Unused,
		})
	}

	slices.SortFunc(silent, func(a, b SilentMember) int {
		return cmp.Or(cmp.Compare(b.SilentMs, a.SilentMs), cmp.Compare(a.ID, b.ID))
	})
	return silent
}

// patienceMs returns the time without a heartbeat after which a member is silent.
func patienceMs(s shard.Session) int64 {
	switch {
	case s.Unused:
		return min(s.TimeoutMs/2, unusedMs)
	case s.IntervalMs == 0 && s.AwaitedUntil == 0:
		return s.TimeoutMs / 2
	}

	patience := min(s.TimeoutMs/2, max(silentMs, 2*s.IntervalMs))
	if s.IntervalMs < s.TimeoutMs { // With a longer one, other requests have kept the session.
		patience = max(patience, s.IntervalMs+min(s.IntervalMs, s.TimeoutMs-s.IntervalMs)/4) // The next heartbeat must be overdue.
	}
	return patience
}

// OnExpiry sets the function that receives expired offsets, before their deletion is committed. It must not block.
func (s *Service) OnExpiry(report func([]GroupStats)) { s.onExpiry.Store(&report) }

func (s *Service) reportExpiry(expired []GroupStats) {
	if report := s.onExpiry.Load(); report != nil {
		(*report)(expired)
	}
}
