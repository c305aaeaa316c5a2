package window

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
)

// LeaseID identifies the acquisition locks that one call took.
type LeaseID int64

type lease struct {
	id       LeaseID
	member   string
	since    int64   // monotonic
	deadline int64   // monotonic
	until    int64   // the deadline as a wall time
	ranges   []Range // as acquired; some may have been acknowledged since
	held     int     // offsets that it still locks
}

// leases are ordered by id.
type leases struct {
	all  []*lease
	last LeaseID
}

func (ls *leases) add(member string, now coord.Now, duration int64) *lease {
	ls.last++
	l := &lease{id: ls.last, member: member, since: now.Steady, deadline: now.Steady + duration, until: min(now.Wall+duration+1, maxValue)}
	ls.all = append(ls.all, l)
	return l
}

func (ls *leases) find(id LeaseID) *lease {
	if i, ok := slices.BinarySearchFunc(ls.all, id, func(l *lease, id LeaseID) int { return cmp.Compare(l.id, id) }); ok {
		return ls.all[i]
	}
	return nil
}

func (ls *leases) prune() {
	ls.all = slices.DeleteFunc(ls.all, func(l *lease) bool { return l.held == 0 })
}

func (w *Window) lock(l *lease, r run) run {
	if w.Policy.HoldKeys {
		w.unsaved.touch(r.Range)
	}
	r.status, r.value = acquired, int64(l.id)
	l.ranges, l.held = append(l.ranges, r.Range), l.held+r.Len()
	return r
}

// FreeLocks returns how many more records may be acquired.
func (w *Window) FreeLocks() int { return max(0, w.Policy.MaxLocks-w.runs.offsets[acquired]) }

// NextDue returns the earliest wall time at which an admitted record can be acquired, or Never.
func (w *Window) NextDue() int64 { return w.runs.earliestDue(w.scanned) }

// Acquired is records that were locked for a member.
type Acquired struct {
	Range
	Deliveries int16 // including this one
}

// Acquire locks the deliverable records within the ascending ranges for a member.
func (w *Window) Acquire(now coord.Now, member string, ranges []Range) (LeaseID, []Acquired) {
	var out []Acquired
	l := w.leases.add(member, now, w.Policy.LockDuration)
	for _, within := range ranges {
		w.runs.update(within.clip(Range{0, w.scanned - 1}), func(r run) run {
			if r.status != available || r.value > now.Wall {
				return r
			}
			if r.deliveries > 0 {
				w.redelivered += int64(r.Len())
			}
			r.deliveries = min(r.deliveries+1, maxDeliveries)
			if n := len(out); n > 0 && out[n-1].Last+1 == r.First && out[n-1].Deliveries == r.deliveries {
				out[n-1].Last = r.Last
			} else {
				out = append(out, Acquired{r.Range, r.deliveries})
			}
			return w.lock(l, r)
		})
	}
	w.leases.prune()
	w.noteSuspects(out)
	return l.id, out
}

// Held returns the number of records that a lease still locks.
func (w *Window) Held(id LeaseID) int {
	if l := w.leases.find(id); l != nil {
		return l.held
	}
	return 0
}

// HeldBy returns the number of records that a member holds.
func (w *Window) HeldBy(member string) (n int) {
	for _, l := range w.leases.all {
		if l.member == member {
			n += l.held
		}
	}
	return n
}

// HeldSince returns the monotonic time of the latest acquisition that a member still holds.
func (w *Window) HeldSince(member string) (since int64, holds bool) {
	for _, l := range slices.Backward(w.leases.all) {
		if l.member == member {
			return l.since, true
		}
	}
	return 0, false
}

// Cancel undoes an acquisition whose records were not sent. It does not count as a delivery.
func (w *Window) Cancel(id LeaseID) {
	w.endLeases(func(l *lease) bool { return l.id == id }, func(r run) run {
		if w.Policy.HoldKeys {
			w.unsaved.touch(r.Range)
		}
		return run{Range: r.Range, deliveries: r.deliveries - 1}
	})
}

// ReleaseMember releases the records of a member whose session ended. No backoff applies.
func (w *Window) ReleaseMember(member string) {
	w.endLeases(func(l *lease) bool { return l.member == member }, func(r run) run { return w.release(r, 0) })
}

// Expire releases the records whose locks have timed out.
func (w *Window) Expire(now coord.Now) {
	if w.holds.last <= now.Wall {
		w.holds = inheritedHolds{}
	}
	w.endLeases(func(l *lease) bool { return l.deadline <= now.Steady }, func(r run) run {
		w.expiries.add(now.Steady, w.Policy.LockDuration)
		return w.release(r, w.retryAt(now.Wall, r.deliveries))
	})
}

// expiries is a series of expired locks that has no pause of two lock durations. Times are monotonic.
type expiries struct {
	first, last int64
	begun       bool
}

func (e *expiries) add(now, lock int64) {
	if !e.begun || now-e.last > 2*lock {
		*e = expiries{first: now, begun: true}
	}
	e.last = now
}

// KeepExpiring reports whether the current series of expiries includes a lock that began after its first expiry.
// One crashed consumer therefore does not count.
func (w *Window) KeepExpiring(now coord.Now) bool {
	e, lock := w.expiries, w.Policy.LockDuration
	return e.begun && e.last-e.first >= lock && now.Steady-e.last <= 2*lock
}

// NextExpiry returns the monotonic time at which the first lock times out, or Never.
func (w *Window) NextExpiry() int64 {
	at := Never
	for _, l := range w.leases.all {
		at = min(at, l.deadline)
	}
	return at
}

func (w *Window) endLeases(ends func(*lease) bool, unlock func(run) run) {
	for _, l := range w.leases.all {
		if !ends(l) {
			continue
		}
		for _, within := range l.ranges {
			w.runs.update(within, func(r run) run {
				if r.status != acquired || LeaseID(r.value) != l.id {
					return r
				}
				return unlock(r)
			})
		}
		l.held = 0
	}
	w.leases.prune()
}

// Lock is the acquisition lock of one record.
type Lock struct {
	Offset     kafkaproto.Offset
	Deliveries int16
	Member     string
	Deadline   int64 // monotonic
}

// Locks returns at most limit locks, oldest first.
func (w *Window) Locks(limit int) (locks []Lock) {
	for _, l := range w.leases.all {
		for _, within := range l.ranges {
			for r := range w.runs.all(within) {
				if r.status != acquired || LeaseID(r.value) != l.id {
					continue
				}
				for off := r.First; off <= r.Last; off++ {
					if len(locks) >= limit {
						return locks
					}
					locks = append(locks, Lock{off, r.deliveries, l.member, l.deadline})
				}
			}
		}
	}
	return locks
}
