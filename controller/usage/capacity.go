package usage

import (
	"github.com/sluicelog/sluice/kafkaproto/capacity"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Allowance returns the bytes of one kind at which a user that has some would be rejected, or 0 for no limit.
func (u *User) Allowance(used int64) int64 {
	switch {
	case u == nil:
		return 0
	case u.Borrows:
		return max(u.Limit, used+memory.StateRoom())
	}
	return u.Limit
}

// MetadataLimit returns the limit for topics and group settings, or 0 for none. The controller cannot see the memory of
// the other brokers, so a user that borrows gets a larger limit instead.
func (u *User) MetadataLimit() int64 {
	const borrowed = 4
	switch {
	case u == nil:
		return 0
	case u.Borrows:
		return borrowed * u.Limit
	}
	return u.Limit
}

// Capacity reports each account against the limits that u has. A nil Ledger has none.
func (l *Ledger) Capacity(u *User, sink capacity.Sink) {
	if l == nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	for a, used := range l.used {
		if used > 0 {
			sink(capacity.Use{Limit: capacity.UserState, Detail: a.kind.name, Used: used, Max: u.Allowance(used), User: a.user})
		}
	}
}
