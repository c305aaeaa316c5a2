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
	stuckSince := never // the end of the first attempt since the last progress; a slow leader does not count
	for ctx.Err() == nil {
		head := s.head(id)
		appended, err := s.offer(ctx, id, head)
		if appended > 0 {
			stuckSince = never
			if s.remove(id, head[:appended], nil) {
				return
			}
		}

		lost := head[appended:]
		again := errors.Is(err, errAgain)
		if again {
			now := s.o.Clock.Steady()
			stuckSince = min(stuckSince, now)
			lost = overdue(lost, stuckSince, now)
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
func overdue(batches []queued, stuckSince, now time.Duration) []queued {
	waits := func(q queued) bool { return now < max(q.addedAt, stuckSince)+Patience }
	if n := slices.IndexFunc(batches, waits); n >= 0 {
		return batches[:n]
	}
	return batches
}

// offer returns how many of a partition's batches the leader has appended, and the reason if that is not all.
func (s *Service) offer(ctx context.Context, id kafkaproto.PartitionID, batches []queued) (appended int, _ error) {
	leader, _, known := s.o.Leader(id)
	if !known {
		return 0, errAgain
	}

	result, err := task.Await(ctx, func(done func(outcome, error)) { s.board(leader, load{id: id, batches: batches, done: done}) })
	cause := kerr.ErrorForCode(result.Code)
	switch {
	case ctx.Err() != nil && err != nil:
		return 0, errStopping
	case err != nil:
		return 0, err
	case result.Appended == len(batches):
		return result.Appended, nil
	case cause == nil || errors.Is(cause, kerr.NotLeaderForPartition): // Without an error, the stream has broken.
		return result.Appended, errAgain
	}
	return result.Appended, cause
}
