package admission

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	// A log leaves the window of its route if it goes without a commit for isolateAfter beyond the route's goal and the
	// time that the window's bytes need. That time counts up to maxDrainTime.
	isolateAfter, maxDrainTime = time.Second, 10 * time.Second
	// abandonAfter is how much later its writers stop waiting for it. They may have batches for other logs, and the leader
	// has its own bound on what it accepts without a majority.
	abandonAfter = 4 * time.Second
)

// Log is the tickets of one partition that are appended and not yet durable. The zero value is ready.
type Log struct {
	unsynced, uncommitted []*Ticket // by Ticket.end
	uncommittedBytes      int64

	progressAt time.Duration // of the last commit, or of the first append after it
	isolatedAt time.Duration
	isolated   bool // uncommitted does not count in any window
	listed     bool // in Machine.logs
}

// IsIdle reports whether the log has no tickets.
func (l *Log) IsIdle() bool { return len(l.unsynced)+len(l.uncommitted) == 0 }

// Appended reports that the batch of a granted ticket is in its log, before the offset end.
func (m *Machine) Appended(now time.Duration, t *Ticket, end kafkaproto.Offset) {
	l := t.Log
	t.end = end
	l.unsynced = insertByEnd(l.unsynced, t)
	if !l.listed {
		l.listed = true
		m.logs = append(m.logs, l)
	}
	if t.route == nil {
		return
	}

	if len(l.uncommitted) == 0 {
		l.progressAt = now
	}
	l.uncommitted = insertByEnd(l.uncommitted, t)
	l.uncommittedBytes += t.Size
	if l.isolated {
		t.route.remove(t)
		m.grant(now)
	}
}

// Cancel returns a granted ticket whose batch was not appended.
func (m *Machine) Cancel(now time.Duration, t *Ticket) {
	m.disk.remove(t)
	if t.route != nil {
		t.route.remove(t)
	}
	m.grant(now)
}

// Advance reports up to which offsets a log is synced on this broker, and committed.
func (m *Machine) Advance(now time.Duration, l *Log, synced, committed kafkaproto.Offset) {
	onDisk := countUpTo(l.unsynced, synced)
	for _, t := range l.unsynced[:onDisk] {
		m.leaveDisk(t)
		m.disk.measure(now, t, m.goal(now, m.disk))
		m.comparison.synced = max(m.comparison.synced, t.after)
	}
	l.unsynced = slices.Delete(l.unsynced, 0, onDisk)

	onMajority := countUpTo(l.uncommitted, committed)
	if onMajority > 0 {
		l.progressAt = now
		l.setIsolated(now, false)
	}
	for _, t := range l.uncommitted[:onMajority] {
		l.uncommittedBytes -= t.Size
		t.route.remove(t)
		t.route.measure(now, t, m.goal(now, t.route))
		m.comparison.noteCommitted(now, t)
		if t.OneWay && !t.synced {
			t.trailing = true
			m.trailing += t.Size
		}
	}
	l.uncommitted = slices.Delete(l.uncommitted, 0, onMajority)

	if onDisk+onMajority > 0 {
		m.grant(now)
	}
}

func (m *Machine) leaveDisk(t *Ticket) {
	m.disk.remove(t)
	t.synced = true
	if t.trailing {
		m.trailing -= t.Size
	}
}

// Drop frees the tickets of a log that this broker cannot write any more, and grants those that wait for it.
func (m *Machine) Drop(now time.Duration, l *Log) {
	l.setIsolated(now, true)
	for _, t := range l.unsynced {
		m.leaveDisk(t)
	}
	*l = Log{listed: l.listed}

	m.force(now, func(t *Ticket) bool { return t.Log == l })
	m.grant(now)
}

// isolateStuck keeps the logs that do not commit from using up the windows of others.
func (m *Machine) isolateStuck(now time.Duration) {
	m.logs = slices.DeleteFunc(m.logs, func(l *Log) bool {
		l.listed = !l.IsIdle()
		return !l.listed
	})

	for _, l := range m.logs {
		if len(l.uncommitted) == 0 {
			continue
		}

		route := l.uncommitted[0].route
		expected := m.goal(now, route) + route.drain.timeFor(route.used, maxDrainTime)
		if now-l.progressAt > isolateAfter+expected {
			l.setIsolated(now, true)
		}
	}
}

func (l *Log) setIsolated(now time.Duration, isolated bool) {
	if l.isolated == isolated {
		return
	}

	l.isolated = isolated
	l.isolatedAt = now
	for _, t := range l.uncommitted {
		if isolated {
			t.route.remove(t)
		} else {
			t.route.add(now, t)
		}
	}
}

func (l *Log) isAbandoned(now time.Duration) bool {
	return l.isolated && now-l.isolatedAt > abandonAfter
}

func insertByEnd(tickets []*Ticket, t *Ticket) []*Ticket {
	at := len(tickets)
	for at > 0 && tickets[at-1].end > t.end {
		at--
	}
	return slices.Insert(tickets, at, t)
}

func countUpTo(tickets []*Ticket, end kafkaproto.Offset) (n int) {
	for n < len(tickets) && tickets[n].end <= end {
		n++
	}
	return n
}
