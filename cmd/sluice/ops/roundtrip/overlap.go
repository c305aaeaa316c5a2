package roundtrip

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// workPerItem is the assumed time that a broker spends on a request. Map overlaps as many as fit into a round trip.
	workPerItem = 2 * time.Millisecond
	maxWidth    = 64
)

type nestedKey struct{}

// Width returns the number of items that Map works on at a time. It is 1 within another Map, so that widths do not multiply.
func Width(ctx context.Context) int {
	if !Far(ctx) || ctx.Value(nestedKey{}) != nil {
		return 1
	}
	return min(int(Of(ctx)/workPerItem), maxWidth)
}

// Map calls f for independent items that can be repeated. Like a loop, it returns the first error in the order of the items, and
// the results that precede it. Parallel requests can meet a quota or a connection limit that a loop would not, so after a
// failure it continues one at a time, from the failed item.
func Map[T, R any](ctx context.Context, items []T, f func(context.Context, T) (R, error)) ([]R, error) {
	results, err := TryMap(ctx, items, f)
	if err == nil || ctx.Err() != nil || min(Width(ctx), len(items)) == 1 {
		return results, err
	}

	rest, err := TryMap(context.WithValue(ctx, nestedKey{}, true), items[len(results):], f)
	return append(results, rest...), err
}

// TryMap is Map without a second attempt. It starts no item after a failure, but later items may have run already.
func TryMap[T, R any](ctx context.Context, items []T, f func(context.Context, T) (R, error)) ([]R, error) {
	results := make([]R, len(items))
	errs := make([]error, len(items))

	width := min(Width(ctx), len(items))
	if width > 1 {
		ctx = context.WithValue(ctx, nestedKey{}, true)
	}

	var next atomic.Int64
	var failed atomic.Bool
	var workers sync.WaitGroup
	for range width {
		workers.Go(func() {
			for !failed.Load() {
				i := int(next.Add(1)) - 1
				if i >= len(items) {
					return
				}
				results[i], errs[i] = f(ctx, items[i])
				if errs[i] != nil {
					failed.Store(true)
				}
			}
		})
	}
	workers.Wait()

	for i, err := range errs {
		if err != nil {
			return results[:i], err
		}
	}
	return results, nil
}

// Each is Map for a function that keeps its own outcome.
func Each[T any](ctx context.Context, items []T, f func(context.Context, *T)) {
	pointers := make([]*T, len(items))
	for i := range items {
		pointers[i] = &items[i]
	}

	_, _ = Map(ctx, pointers, func(ctx context.Context, item *T) (struct{}, error) { // No item fails.
		f(ctx, item)
		return struct{}{}, nil
	})
}

// Together runs independent steps in parallel at any distance, and waits for all of them.
func Together(steps ...func()) {
	var running sync.WaitGroup
	for _, step := range steps {
		running.Go(step)
	}
	running.Wait()
}
