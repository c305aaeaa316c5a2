package transit

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	// sweepEvery separates two listings. An object that is in both is far older than the deadline, by any clock.
	sweepEvery = time.Minute
	// sweepBatch is one page of a listing.
	sweepBatch = 1000
	// backlogPause replaces sweepEvery after a full page. It also exceeds the deadline.
	backlogPause = 3 * deadline
	// parallelDeletions removes objects far faster than brokers create them, and stays below a store's request limits.
	parallelDeletions = 16
	// standbyRounds is how long an inactive controller stays ready to take over the last deletions.
	standbyRounds = 5
)

var errPageFull = errors.New("the listing has filled a page")

// sweeper deletes the objects that their senders have left behind, after a crash, a failed deletion or a late upload.
// It works on the active controller.
type sweeper struct {
	*Options
	store   *meteredStore
	seen    []string     // in the last listing, sorted
	unused  int          // rounds since a topic had the setting
	failure atomic.Value // string: why the last round failed to delete an object
}

// round runs while a topic has the setting, and afterwards until a listing is empty (T7).
func (s *sweeper) round(ctx context.Context) time.Duration {
	failure := ""
	defer func() { s.failure.Store(failure) }()

	s.unused++
	if s.InUse() {
		s.unused = 0
	}

	done, pause := s.unused >= standbyRounds, sweepEvery
	if s.Active() {
		listed, err := s.list(ctx)
		s.reportListing(err)
		done = err == nil && len(listed) == 0 && s.unused > 0
		switch err := s.deleteSeen(ctx, listed); {
		case err == nil && max(len(listed), len(s.seen)) == sweepBatch:
			pause = backlogPause
		case err != nil && !errors.Is(err, bucket.ErrNotOwner):
			failure = err.Error()
		}
		s.seen = listed
	}

	if done {
		s.unused = 0
		return task.Idle
	}
	return pause
}

func (s *sweeper) reportListing(err error) {
	if errors.Is(err, errPageFull) || errors.Is(err, bucket.ErrNotOwner) || errors.Is(err, context.Canceled) {
		err = nil
	}

	s.Jobs.Report(jobs.Job{Name: "transit_cleanup"}, err)
	if err != nil {
		s.Logger.Warn("failed to list the objects in transit; abandoned ones stay until a retry succeeds", "error", err)
	}
}

func (s *sweeper) list(ctx context.Context) (keys []string, err error) {
	ctx, cancel := task.WithTimeout(ctx, s.Clock, cleanupTimeout)
	defer cancel()

	err = s.store.List(ctx, bucket.TransitPrefix, func(item bucket.Item) error {
		keys = append(keys, item.Key)
		if len(keys) == sweepBatch {
			return errPageFull
		}
		return nil
	})
	slices.Sort(keys)
	return keys, err
}

// deleteSeen deletes the objects that the previous listing also had, until one fails.
func (s *sweeper) deleteSeen(running context.Context, listed []string) error {
	old := slices.DeleteFunc(slices.Clone(listed), func(key string) bool {
		_, seen := slices.BinarySearch(s.seen, key)
		return !seen
	})

	for keys := range slices.Chunk(old, parallelDeletions) {
		ctx, cancel := task.WithTimeout(running, s.Clock, cleanupTimeout)
		errs := make([]error, len(keys))
		task.Parallel(ctx, len(keys), func(i int) { errs[i] = s.store.Delete(ctx, keys[i]) })
		cancel()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	return nil
}
