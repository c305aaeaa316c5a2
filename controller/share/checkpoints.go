package share

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/controller/share/internal/window"
	"github.com/sluicelog/sluice/kafkaproto"
)

// lingerMs delays a checkpoint for which no response waits, so that it does not hold up the next acknowledgement.
const lingerMs = 20

var errNotDurable = kafkaproto.Faultf(kerr.CoordinatorNotAvailable,
	"the acknowledgement was not stored within share.coordinator.write.timeout.ms; it may still take effect")

// checkpoints tracks the writes of a partition. One is in flight at a time, and the next covers all changes since.
type checkpoints struct {
	stateEpoch      int64
	started, stored int64 // sequence numbers
	lingerUntil     int64
	slow            bool          // the last one took longer than lingerMs
	waits           []durableWait // ascending
}

type durableWait struct {
	sequence, deadline int64
	deferred           bool // no response waits for it
	done               func(error)
}

// whenDurable calls done, without locks, once the current state of the window is stored.
func (p *partition) whenDurable(deferred bool, done func(error)) {
	wait := durableWait{p.writes.started, p.s.now().Steady + p.s.writeTimeout().Milliseconds(), deferred, done}
	if p.window.Changed() {
		wait.sequence++
	}
	p.writes.waits = append(p.writes.waits, wait)
}

// completeWaits ends the leading waits that satisfy a condition.
func (p *partition) completeWaits(err error, ends func(durableWait) bool) {
	for len(p.writes.waits) > 0 && ends(p.writes.waits[0]) {
		done := p.writes.waits[0].done
		p.writes.waits[0], p.writes.waits = durableWait{}, p.writes.waits[1:]
		p.s.tasks.Go(func() { done(err) })
	}
}

// advanceWrites returns the monotonic time at which it must run again.
func (p *partition) advanceWrites(now coord.Now) int64 {
	c := &p.writes
	p.completeWaits(nil, func(w durableWait) bool { return w.sequence <= c.stored })
	p.completeWaits(errNotDurable, func(w durableWait) bool { return w.deadline <= now.Steady })
	if c.started == c.stored && p.window.Changed() {
		if c.lingerUntil == 0 {
			c.lingerUntil = now.Steady + lingerMs
		}
		if now.Steady < c.lingerUntil && !slices.ContainsFunc(c.waits, func(w durableWait) bool { return !w.deferred }) {
			return c.lingerUntil
		}
		c.started, c.lingerUntil = c.started+1, 0
		checkpoint := p.window.Checkpoint()
		p.write(state.Head{StateEpoch: c.stateEpoch, Sequence: c.started}, checkpoint, func() {
			c.stored = c.started
			c.slow = p.s.now().Steady-now.Steady > lingerMs
			p.window.Stored(checkpoint)
		})
	}
	if len(c.waits) > 0 {
		return c.waits[0].deadline
	}
	return window.Never
}

// write sends a checkpoint in as many requests as its pages need.
func (p *partition) write(head state.Head, c window.Checkpoint, stored func()) {
	r := state.Request{Op: state.WritePages, Head: head}
	if r.Pages, c.Pages = state.SplitPages(c.Pages); len(c.Pages) > 0 {
		p.request(r, p.orDrop(func(state.Response) { p.write(head, c, stored) }))
		return
	}
	r.Op, r.Head.Progress = state.Write, c.Progress
	p.request(r, p.orDrop(func(state.Response) { stored() }))
}
