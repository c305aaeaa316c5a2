package engine

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/internal/leadership"
)

const (
	// An election waits a second for an in-sync replica that lags, for example during one slow sync.
	catchUpRetries = 20
	catchUpPoll    = tickEvery / 2
	// catchUpLimit ends all waits of a large election before the broker that forwarded it times out.
	catchUpLimit = 3 * time.Second
)

// errCatchingUp rejects a transfer to an in-sync replica that lags. Raft would block writes until it has caught up.
var errCatchingUp = errNotTaken()

// Election is the wish that another broker leads a partition.
type Election struct {
	Partition kafkaproto.PartitionID
	To        kafkaproto.NodeID
}

// handover is a request that one of some brokers lead. It awaits its turn while it has neither a successor nor an error.
type handover struct {
	reason    leadership.Reason
	nodes     []kafkaproto.NodeID
	successor uint64
	until     int // the tick by which Raft has abandoned the transfer
	err       error
	fn        func(error)
}

func (h *handover) awaitsTurn() bool { return h.successor == 0 && h.err == nil }

// Elect hands partitions that this broker leads to others, and waits until those lead. The errors are in
// the order of the elections: NOT_LEADER, unless the target leads; PREFERRED_LEADER_NOT_AVAILABLE when the replica lacks records,
// has a full disk or did not take over; REQUEST_TIMED_OUT when ctx ended first. No record is lost, whatever comes of it.
func (e *Engine) Elect(ctx context.Context, all []Election) []error {
	type fate struct {
		at  int
		err error
	}

	waiting, stopWaiting := context.WithCancel(ctx)
	defer stopWaiting()
	defer e.clock.AfterFunc(catchUpLimit, stopWaiting).Stop()

	fates := make(chan fate, len(all))
	errs := make([]error, len(all))
	for i, x := range all {
		errs[i] = kerr.RequestTimedOut
		if r := e.group(x.Partition); r != nil {
			r.transferWhenCaughtUp(waiting, x.To, catchUpRetries, func(err error) { fates <- fate{i, err} })
		} else {
			fates <- fate{i, kerr.NotLeaderForPartition}
		}
	}
	e.tasks.Run(ctx, func(ctx context.Context) { // A closed engine reports no results.
		for range all {
			select {
			case f := <-fates:
				errs[f.at] = f.err
			case <-ctx.Done():
				return
			}
		}
	})
	return errs
}

// transferWhenCaughtUp is handTo, with retries while the replica is catching up or no leader is known.
func (r *replicated) transferWhenCaughtUp(ctx context.Context, n kafkaproto.NodeID, retries int, fn func(error)) {
	r.handTo([]kafkaproto.NodeID{n}, leadership.Election, func(err error) {
		// The automatic return to the preferred leader waits for the same replica, and may come first.
		deposed := errors.Is(err, kerr.NotLeaderForPartition)
		leader := r.lead.Load().Leader
		if deposed && leader == n {
			fn(nil)
			return
		}

		undecided := errors.Is(err, errCatchingUp) || deposed && leader == noNode
		if !undecided || retries == 0 {
			fn(err)
			return
		}

		r.e.clock.AfterFunc(catchUpPoll, func() {
			gone := r.e.group(r.p.id) != r || r.p.Offline() != nil // handTo would never call back
			if ctx.Err() != nil || gone || r.e.isStopping(n) {
				fn(err)
				return
			}

			r.transferWhenCaughtUp(ctx, n, retries-1, fn)
		})
	})
}

// Transfer starts a leadership transfer away from a failed link, to the first of some brokers that can lead. It does not wait.
func (e *Engine) Transfer(id kafkaproto.PartitionID, to ...kafkaproto.NodeID) {
	if r := e.group(id); r != nil {
		r.handTo(to, leadership.FailedLink, func(error) {})
	}
}

// handTo requests a transfer to one of some brokers. It calls fn with the result and without locks, unless the partition
// goes out of service.
func (r *replicated) handTo(nodes []kafkaproto.NodeID, reason leadership.Reason, fn func(error)) {
	r.do(func(g *group.Group) {
		r.handovers = append(r.handovers, handover{reason: reason, nodes: nodes, fn: fn})
		if g.Transferring() { // The request shares the turn of that transfer.
			r.answerRequests()
		}
	})
}

// answerRequests begins or rejects the requests that await their turn, and reports whether it has begun one.
// The caller holds mu and leads.
func (r *replicated) answerRequests() (begun bool) {
	for i := range r.handovers {
		h := &r.handovers[i]
		if !h.awaitsTurn() {
			continue
		}

		facts := r.facts(h)
		switch d := leadership.Decide(facts); {
		case d.Reason == h.reason:
			r.carryOut(d)
			h.successor, h.until = d.Successor, r.ticks+quietAfter
			begun = true
		case facts.RequestedIsCatchingUp():
			h.err = errCatchingUp
		default:
			h.err = errNotTaken()
		}
	}
	return begun
}

func errNotTaken() error {
	return kafkaproto.Faultf(kerr.PreferredLeaderNotAvailable, "The preferred leader was not available.")
}

// settleHandovers reports the results of requests, and asks for a turn for those that await one. The caller holds mu.
func (r *replicated) settleHandovers(after *after) {
	role := r.g.Role()
	if len(r.handovers) > 0 && r.g.Electing() { // a slow disk delays the transfer
		for i := range r.handovers {
			r.handovers[i].until = r.ticks + quietAfter
		}
	}
	r.handovers = slices.DeleteFunc(r.handovers, func(h handover) bool {
		switch {
		case h.awaitsTurn() && role.Leading:
			r.e.inTurn(r)
			r.quiescence.prolong() // An earlier turn of the group may have to expire first.
			return false
		case h.awaitsTurn():
			after.add(func() { h.fn(kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker does not lead %s", r.p.tp)) })
		case h.err != nil:
			after.add(func() { h.fn(h.err) })
		case role.Leader == h.successor:
			after.add(func() { h.fn(nil) })
		case role.Leader != 0 && !role.Leading, r.ticks >= h.until:
			after.add(func() { h.fn(errNotTaken()) })
		default:
			return false
		}
		return true
	})
}
