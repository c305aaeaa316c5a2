package transit

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	// sweepEvery separates two listings. An object that is in both is far older than the deadline, by any clock.
	sweepEvery = time.Minute
	// sweepBatch is one page of a listing.
	sweepBatch = 1000
)

var errPageFull = errors.New("the listing has filled a page")

// sweeper deletes the objects that their senders have left behind, after a crash, a failed deletion or a late upload.
// It works on the active controller.
type sweeper struct {
	*Options
	store   *meteredStore
	seen    []string     // in the last listing, sorted
	failure atomic.Value // string: why the last round failed to delete an object
}

// round runs while a topic has the setting, and afterwards until a listing is empty (T7).
func (s *sweeper) round(ctx context.Context) time.Duration {
	failure := ""
	defer func() { s.failure.Store(failure) }()

	done := true
	if s.Active() {
		listed, err := s.list(ctx)
		done = err == nil && len(listed) == 0
		if err := s.deleteSeen(ctx, listed); err != nil && !errors.Is(err, bucket.ErrNotOwner) {
			failure = err.Error()
		}
		s.seen = listed
	}

	if done && !s.InUse() {
		return task.Idle
	}
	return sweepEvery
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
	for _, key := range listed {
		if _, old := slices.BinarySearch(s.seen, key); !old {
			continue
		}

		ctx, cancel := task.WithTimeout(running, s.Clock, cleanupTimeout)
		err := s.store.Delete(ctx, key)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}
