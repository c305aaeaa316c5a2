package groupadmin

import (
	"context"
	"slices"
)

// Total is the sum of a group's rows in the result of Admin.Lag.
type Total struct {
	Lag int64
	// Any reports that the group has a row, and Unknown that the partition of a row is unavailable.
	Any, Unknown bool
	// Members counts the members of the whole group.
	Members int
}

// TotalLag returns a function that sums the lag of each group in one topic, or in all if topic is empty. Unlike Lag, it
// needs neither time nor memory for the partitions in which a group has no position.
//
// A group that is denied or fails has no total, and the error then comes with a function for the others.
func (a Admin) TotalLag(ctx context.Context, names []string) (func(topic string) map[string]Total, error) {
	a = a.forList(ctx)
	groups, err := a.Describe(ctx, names...)
	if err != nil {
		return nil, err
	}
	positions, logs, err := a.positionsAndLogs(ctx, groups)
	if err != nil {
		return nil, err
	}
	groups = slices.DeleteFunc(groups, func(g Group) bool { return a.partial.failed[g.Name] != nil })
	return func(topic string) map[string]Total { return totalsOf(groups, topic, positions, logs) }, a.partial.err()
}

func totalsOf(groups []Group, only string, positions map[string]Positions, logs logOffsets) map[string]Total {
	counts := func(topic string) bool { return only == "" || topic == only }
	unread := make(map[string]Total) // by topic, for a group without positions
	for topic := range logs.ends {
		var t Total
		for _, p := range logs.partitions(topic) {
			start, end := logs.bounds(p)
			t.add(Total{end - start, true, end < 0, 0})
		}
		unread[topic] = t
	}
	totals := make(map[string]Total, len(groups))
	for _, g := range groups {
		t := Total{Members: len(g.Members)}
		for topic := range topicsOf(g, positions[g.Name]) {
			if counts(topic) {
				t.add(unread[topic])
			}
		}
		for p, at := range positions[g.Name] {
			if start, end := logs.bounds(p); counts(p.Topic) {
				t.add(Total{at.lag(end) - (end - start), true, end < 0, 0})
			}
		}
		for _, m := range g.Members {
			for _, p := range m.Assigned {
				if _, end := logs.bounds(p); counts(p.Topic) && g.Type != Streams {
					t.add(Total{0, true, end < 0, 0})
				}
			}
		}
		totals[g.Name] = t
	}
	return totals
}

func (t *Total) add(o Total) {
	*t = Total{t.Lag + o.Lag, t.Any || o.Any, t.Unknown || o.Unknown, t.Members}
}

// Known returns the lag, or nil if it is unknown.
func (t Total) Known() *int64 {
	if t.Unknown {
		return nil
	}
	return &t.Lag
}
