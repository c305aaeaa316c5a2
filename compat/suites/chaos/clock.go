package chaos

import (
	"fmt"
	"math/rand/v2"
	"time"
)

const day = 24 * time.Hour

// jumps lie on both sides of the limits that depend on time: the tolerated skew, the sessions and transactions, the
// producers' day and the week of records and offsets. After a jump below a queue's longest backoff, a job can wait for
// as long as the jump, so none lies between the time that a queue has to drain and that backoff.
var jumps = []time.Duration{3 * time.Second, 20 * time.Second, 20 * time.Minute, 2 * day, 9 * day, 400 * day, 20 * 365 * day}

// anyTimestamp keeps the clients' records valid while most clocks are behind. By default they are rejected, as in Kafka.
const anyTimestamp = "log.message.timestamp.after.max.ms=9223372036854775807"

func anyJump(rng *rand.Rand) time.Duration {
	return jumps[rng.IntN(len(jumps))] * time.Duration(1-2*rng.IntN(2))
}

// wrongClock is a period in which some clocks were ahead of the test's, or behind it if ahead is negative.
type wrongClock struct {
	from, to time.Time // to is zero while it lasts
	ahead    time.Duration
}

// clockJump moves the wall clock of one, most or all brokers, and later moves it back. A single broker may also start with
// its wrong clock. Several may not: a majority that starts in the future expires records by design.
func (w *world) clockJump() fault { return w.clockJumpOf(anyReach(w.rng), anyJump(w.rng)) }

func (w *world) clockJumpOf(r reach, ahead time.Duration) fault {
	who := w.victims(r)
	w.wrongClocks = append(w.wrongClocks, wrongClock{from: time.Now(), ahead: ahead})
	w.setClocks(ahead, who...)
	f := fault{
		what:   fmt.Sprintf("the clocks of %v jump by %s", who, ahead),
		lasts:  3*time.Second + w.upTo(5*time.Second), // for heartbeats to show it, and for retention to run
		goesOn: true,
		undo:   w.correctClocks,
	}

	if r == oneBroker && w.rng.IntN(2) == 0 {
		w.brokers[who[0]].Kill()
		w.start(who...)
		f.what += ", and it restarts"
	}
	return f
}

func (w *world) correctClocks() {
	if last := len(w.wrongClocks) - 1; last >= 0 && w.wrongClocks[last].to.IsZero() {
		w.setClocks(0, w.all()...)
		w.wrongClocks[last].to = time.Now()
	}
}

func (w *world) setClocks(ahead time.Duration, places ...int) {
	for _, i := range places {
		if err := w.machines[i].clock.Set(ahead); err != nil {
			w.t.Fatal(err)
		}
	}
}

// latestClock is the latest time that a broker can have believed in shortly before a time of the test. A job that was due
// by such a clock stays due, and the majority's time follows a correction only with the next heartbeats.
func (w *world) latestClock(at time.Time) time.Time {
	const lingers = 10 * time.Second
	var ahead time.Duration
	for _, c := range w.wrongClocks {
		if at.After(c.from) && (c.to.IsZero() || at.Before(c.to.Add(lingers))) {
			ahead = max(ahead, c.ahead)
		}
	}
	return at.Add(ahead)
}
