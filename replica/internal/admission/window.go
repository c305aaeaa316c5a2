package admission

import "time"

const (
	// usualLimit keeps a leader's writers going while other leaders fill its disk. It is also the first limit, which a fast
	// volume outgrows within a few periods. A limit falls below it, down to minLimit, only if it would last more than a second.
	usualLimit, minLimit = 512 << 10, 64 << 10
	// initialRate is in bytes per second. The first limit of a route also covers its round trip at this rate.
	initialRate = 32 << 20
	// fairRate is added to each measured rate, up to fairFactor times that rate. Leaders that share a follower then converge
	// on equal windows, as in FAST TCP.
	fairRate, fairFactor = 3 << 20, 1.5
	// minPeriod is the shortest time over which a rate is measured.
	minPeriod = 20 * time.Millisecond
)

// window bounds the bytes that wait for one resource by what that resource completes within a delay.
type window struct {
	limit int64
	used  int64
	light [classes]int64 // the parts of used that have passed the queue
	// oneWay is the part of used with acks=0. It and the rest each have the limit, so that neither starves the other.
	oneWay int64
	shown  shownRate
	drain  drain

	roundTrip time.Duration // of a route
	delay     time.Duration // the mean of the last period
	usedAt    time.Duration
	period    period
}

// Window is the state of a window.
type Window struct {
	Limit, Used int64
	Delay       time.Duration
}

func (w *window) state() Window { return Window{Limit: w.limit, Used: w.used, Delay: w.delay} }

// period is the measurement from which the next limit follows.
type period struct {
	start       time.Duration
	bytes       int64
	byteSeconds float64
	limited     bool // a ticket has found the window full
}

func newWindow(now, roundTrip time.Duration) *window {
	return &window{limit: usualLimit + int64(roundTrip.Seconds()*initialRate), usedAt: now, period: period{start: now}}
}

func (w *window) hasRoom() bool {
	if w.used-w.oneWay < w.limit {
		return true
	}

	w.period.limited = true
	return false
}

func (w *window) hasRoomForOneWay(used int64, burst time.Duration) bool {
	if used < w.limit {
		return true
	}

	w.period.limited = true
	return used < w.limit+w.shown.within(burst)
}

func (w *window) hasRoomForLight(t *Ticket) bool { return w.light[t.class] < w.limit/2 }

func (w *window) add(now time.Duration, t *Ticket) {
	if w.used == 0 {
		w.drain.countedAt = now
	}

	w.used += t.Size
	if t.OneWay {
		w.oneWay += t.Size
	}
	if t.light {
		w.light[t.class] += t.Size
	}
}

func (w *window) remove(t *Ticket) {
	w.used -= t.Size
	if t.OneWay {
		w.oneWay -= t.Size
	}
	if t.light {
		w.light[t.class] -= t.Size
	}
}

// measure counts a ticket that the resource has completed. After a period, it moves the limit towards the goal.
func (w *window) measure(now time.Duration, t *Ticket, goal time.Duration) {
	p := &w.period
	p.bytes += t.Size
	p.byteSeconds += float64(t.Size) * (now - t.grantedAt).Seconds()
	w.usedAt = now
	w.shown.complete(now, t)
	w.drain.complete(now, t.Size)

	delay := time.Duration(p.byteSeconds / float64(p.bytes) * float64(time.Second))
	elapsed := now - p.start
	if elapsed < max(delay, minPeriod) {
		return
	}

	rate := float64(p.bytes) / elapsed.Seconds()
	fair := int64(min(fairRate, fairFactor*rate) * goal.Seconds())
	least := max(minLimit, min(int64(rate), usualLimit))
	next := min(max(int64(rate*goal.Seconds())+fair, w.limit/2, least), 2*w.limit)
	switch {
	case delay > goal:
		w.limit = min(next, w.limit+fair)
	case p.limited: // Otherwise the rate is that of the writers, and says nothing about the resource.
		w.limit = max(next, w.limit)
	}

	w.delay = delay
	w.period = period{start: now}
}
