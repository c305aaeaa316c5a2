package coord

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A new leader becomes ready after a round trip, and then replays its log. Clients pause for up to a second after
// COORDINATOR_LOAD_IN_PROGRESS, so their requests wait in the shard instead.
const (
	// loadWaitMs bounds that wait. It covers many round trips at any supported distance, and together with the commit
	// timeout it stays below the request timeouts of clients.
	loadWaitMs = 2000
	// readyPollMs is the pause between two checks of a leader that is not ready. It adds to the wait only once.
	readyPollMs = 10
)

// parkedInput is an input that waits for its shard to be loaded.
type parkedInput[In, Out any] struct {
	input[In, Out]
	until int64 // monotonic milliseconds
}

// becomingActive reports whether a shard that is not active will be so soon. After a failure, nothing says that it will.
func (s *shard[In, Out]) becomingActive() bool {
	return s.state == loading || errors.Is(s.load.err, kerr.CoordinatorLoadInProgress)
}

// park keeps an input for a shard that is not active. It returns false if the input must be rejected now.
func (s *shard[In, Out]) park(in *input[In, Out]) bool {
	if !s.r.o.WaitForLoad || !s.becomingActive() || len(s.parked) >= s.r.o.QueueLimit {
		return false
	}
	// A marker is meant for the leader of one epoch, and its sender retries.
	if e, ok := any(in.in).(Ender); ok && e.Ends() != nil {
		return false
	}

	s.parked = append(s.parked, parkedInput[In, Out]{input: *in, until: s.r.now().Steady + loadWaitMs})
	return true
}

// serveParked runs the parked inputs once the shard is active, and rejects those that cannot wait any longer.
func (s *shard[In, Out]) serveParked() {
	switch {
	case len(s.parked) == 0:
	case s.state == active:
		parked := s.parked
		s.parked = nil
		for i := range parked {
			s.step(&parked[i].input)
		}
	case s.becomingActive():
		now, expired := s.r.now().Steady, 0
		for expired < len(s.parked) && s.parked[expired].until <= now {
			expired++
		}
		s.rejectParked(expired, s.refusal())
	default:
		s.rejectParked(len(s.parked), s.refusal())
	}
}

// rejectParked responds to the n oldest parked inputs with err.
func (s *shard[In, Out]) rejectParked(n int, err error) {
	rejected := slices.Clone(s.parked[:n])
	s.parked = slices.Delete(s.parked, 0, n)

	var none Out
	for _, p := range rejected {
		p.done(none, err)
	}
}

// parkedDeadline returns when the parked inputs need the shard's next turn, or Never.
func (s *shard[In, Out]) parkedDeadline() int64 {
	switch {
	case len(s.parked) == 0:
		return Never
	case s.state == loading:
		return s.parked[0].until
	default:
		return s.r.now().Steady + readyPollMs
	}
}
