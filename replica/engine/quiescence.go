package engine

// quietAfter is how many ticks without an event a group gets before it may become quiescent.
const quietAfter = 10

// activity is the state of a group's quiescence.
type activity uint8

const (
	// awake has had an event within quietAfter ticks.
	awake activity = iota
	// settling has not, and gets ticks only until it has no pending work.
	settling
	// quiescent gets no ticks and sends no heartbeats. The liveness of whole brokers replaces them (E8).
	quiescent
	// waking is quiescent, but a step of the current round needs ticks. It never outlasts the round.
	waking
	// stopped is out of use, permanently.
	stopped
)

// quiescence decides whether a group gets ticks. It is a pure state machine, which quiesce.go drives under the group's
// lock. Only its methods change it.
//
//	           tick, quietAfter times               rest
//	awake ──────────────────────────► settling ──────────► quiescent
//	  ▲ ▲                              │   ▲                │  │  │
//	  │ └────── disturb, prolong ──────┘   └──── resume ────┘  │  │ prolong
//	  ├──────── disturb ───────────────────────────────────────┘  ▼
//	  └──────── disturb, resume ─────────────────────────────── waking
//
// Every state leads to stopped.
type quiescence struct {
	state activity
	// followersRest is true if, at this leader's last tick, every follower had reported that it is quiescent.
	followersRest bool
	idle          int // ticks since the last event that needs Raft's heartbeats
}

func (q *quiescence) hasTicks() bool { return q.state == awake || q.state == settling }

// isIdle reports whether the last event is at least quietAfter ticks old.
func (q *quiescence) isIdle() bool { return q.state == settling || q.state == quiescent }

// everyTicks is true at every nth tick after the last event. It paces a retry that any event postpones.
func (q *quiescence) everyTicks(n int) bool { return q.idle%n == 0 }

// mustWake reports whether a round that is about to end must disturb the group. unusual describes its output.
func (q *quiescence) mustWake(unusual bool) bool {
	return q.state == waking || (q.state == quiescent && unusual)
}

// tick counts a tick. One that was already queued may reach a quiescent group.
func (q *quiescence) tick() {
	q.idle++
	if q.state == awake && q.idle >= quietAfter {
		q.state = settling
	}
}

// noteFollowers records, at a tick, whether this replica leads and all its followers are quiescent.
func (q *quiescence) noteFollowers(rest bool) { q.followersRest = rest }

// disturb records an event. It reports whether the group may have been without ticks since the previous one.
func (q *quiescence) disturb() (rested bool) {
	if q.state == stopped {
		return false
	}

	rested = q.state != awake
	*q = quiescence{state: awake}
	return rested
}

// prolong requests quietAfter more ticks for work that later ticks continue. It gives Raft no input, so any step of a
// round may call it.
func (q *quiescence) prolong() {
	q.idle = 0
	switch q.state {
	case settling:
		q.state = awake
	case quiescent:
		q.state = waking
	}
}

// resume restores the ticks without counting an event, as a leader needs for a write. It reports false after stop.
func (q *quiescence) resume() bool {
	switch q.state {
	case quiescent:
		q.state = settling
	case waking:
		q.state = awake
	}
	return q.state != stopped
}

// rest ends the ticks of an idle group that has no pending work.
func (q *quiescence) rest() {
	if q.state == settling {
		q.state = quiescent
	}
}

func (q *quiescence) stop() { q.state = stopped }
