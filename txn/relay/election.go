package relay

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// electionWait need not follow the distance: an election takes 3 round trips, and 13 of 150 ms fit.
	electionWait = 2 * time.Second
	// electionPause lies between two attempts.
	electionPause = 20 * time.Millisecond
)

// duringElection repeats an attempt while a coordinator is missing or has moved, and returns the last error.
// Every verb may be repeated, as a client would after these errors.
func (r *Relay) duringElection(ctx context.Context, attempt func() error) error {
	if r.o.Clock == nil {
		return attempt()
	}

	until := r.o.Clock.Steady() + electionWait
	for {
		err := attempt()
		electing := errors.Is(err, kerr.CoordinatorNotAvailable) || errors.Is(err, kerr.NotCoordinator)
		if !electing || r.o.Clock.Steady() >= until || task.Sleep(ctx, r.o.Clock, electionPause) != nil {
			return err
		}
	}
}
