package forward

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// Patience is how long a batch waits while no leader takes the partition's batches.
	Patience = 5 * time.Second
	// retryPause is short beside an election, so that the queue stays short too.
	retryPause = 20 * time.Millisecond
	// maxRoundBytes bounds what a failure of the leader can leave with an unknown outcome.
	maxRoundBytes = 4 << 20
)

var (
	errNoLeader = kafkaproto.Faultf(kerr.LeaderNotAvailable, "no leader has taken the batch within %v", Patience)
	errStopping = kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker is stopping")
	errUnknown  = kafkaproto.Faultf(kerr.RequestTimedOut, "the leader has fetched the batch, but has not responded")
	// errAgain means that the batches were not appended, and that a leader may yet take them.
	errAgain = errors.New("no leader has taken the batches")
)

// send owns a partition's queue until that is empty.
func (s *Service) send(ctx context.Context, id kafkaproto.PartitionID) {
	movedAt := s.o.Clock.Steady() // when a leader last took a batch
	for ctx.Err() == nil {
		round := s.head(id)
		appended, err := s.offer(ctx, id, round)
		if appended > 0 {
			movedAt = s.o.Clock.Steady()
			if s.remove(id, round[:appended], nil) {
				return
			}
		}

		lost := round[appended:]
		again := errors.Is(err, errAgain)
		if again {
			lost = overdue(lost, movedAt, s.o.Clock.Steady())
			err = errNoLeader
		}
		if len(lost) > 0 && s.remove(id, lost, err) {
			return
		}
		if again {
			_ = task.Sleep(ctx, s.o.Clock, retryPause) // The loop checks the context.
		}
	}
	s.dropAll(id)
}

// overdue returns the first batches, as far as they have waited for Patience without progress.
func overdue(round []queued, movedAt, now time.Duration) []queued {
	waits := func(q queued) bool { return now < max(q.addedAt, movedAt)+Patience }
	if n := slices.IndexFunc(round, waits); n >= 0 {
		return round[:n]
	}
	return round
}

// offer returns how many batches of a round the leader has appended, and the reason if that is not all.
func (s *Service) offer(ctx context.Context, id kafkaproto.PartitionID, round []queued) (appended int, _ error) {
	leader, _, known := s.o.Leader(id)
	if !known {
		return 0, errAgain
	}

	name := s.offers.add(id, leader, round)
	result, err := methodOffer.Call(ctx, s.peers, leader, name)
	switch fetched := s.offers.withdraw(name); {
	case err != nil && !fetched:
		return 0, errAgain
	case err != nil || result.Appended < 0 || int(result.Appended) > len(round):
		return 0, errUnknown
	}

	cause := kerr.ErrorForCode(result.Code)
	if cause == nil || errors.Is(cause, kerr.NotLeaderForPartition) {
		cause = errAgain // Without an error, the stream broke before the other batches, if there are any.
	}
	if int(result.Appended) == len(round) {
		cause = nil
	}
	return int(result.Appended), cause
}
