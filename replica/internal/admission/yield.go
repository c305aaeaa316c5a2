package admission

import "time"

const (
	// Heavy writers pause for the first pauseFor of each pauseEvery on the wall clock. All leaders then pause together;
	// otherwise each would take what another leaves.
	pauseEvery, pauseFor = time.Second, 300 * time.Millisecond
	// A follower is behind if it lacks minBacklog, and what is written in the time of one pause.
	minBacklog = 2 << 20
	// A follower that is as fast as the others gains about 40 % of what is written. The pauses help if it gains 1/minGain
	// over trialTime or longer.
	minGain   = 5
	trialTime = 2 * time.Second
	// Pauses that have not helped are a debt, which shrinks by 1/repayment of the time. They stop at maxDebt.
	maxDebt   = 1500 * time.Millisecond
	repayment = 32
	// A broker that has just started is slow for some seconds, so only 1/rejoinDiscount of the pauses counts for it.
	rejoinDiscount = 4
)

// yielding leaves a part of the time to followers that are behind. A load that fills the disks of a majority also fills
// an equal disk that is behind, which would never gain. A follower that is too slow to gain is left behind.
type yielding struct {
	active bool
	paused bool

	written int64   // since the last tick
	rate    float64 // of the writes, in bytes per second over about a second

	trial   trial
	debt    time.Duration
	resting bool // until most of the debt is repaid
}

// trial is the time since the pauses have begun, or were last seen to help.
type trial struct {
	start            time.Duration
	backlog, written int64
}

// tick takes the bytes that followers lack. Only a load that is being slowed starts to yield.
func (y *yielding) tick(now time.Duration, o Observation, slowed bool) {
	y.rate += (float64(y.written)/TickEvery.Seconds() - y.rate) * TickEvery.Seconds()
	y.trial.written += y.written
	y.written = 0

	switch {
	case y.paused && o.Rejoining:
		y.debt += TickEvery / rejoinDiscount
	case y.paused:
		y.debt += TickEvery
	}
	y.debt = max(y.debt-TickEvery/repayment, 0)
	y.resting = y.debt > maxDebt || (y.resting && y.debt > maxDebt/5)

	behind := max(minBacklog, int64(y.rate*pauseFor.Seconds()))
	switch {
	case y.resting, o.Backlog < behind/2:
		y.active = false
	case !y.active:
		y.active = slowed && o.Backlog > behind
		y.trial = trial{start: now, backlog: o.Backlog}
	case now-y.trial.start >= trialTime && y.trial.backlog-o.Backlog > y.trial.written/minGain:
		y.debt = 0
		y.trial = trial{start: now, backlog: o.Backlog}
	}

	y.paused = y.active && o.WallMs%pauseEvery.Milliseconds() < pauseFor.Milliseconds()
}
