package retry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/coverage"
)

// ErrIncomplete means that a list lacks the part of a broker that has failed.
var ErrIncomplete = errors.New("the list is incomplete")

// List returns a list to which every broker contributes. The function all, which insists on every broker, gets two thirds of the
// time. If it fails, some gets half of the rest for the brokers that respond. An error with elements means that others are missing.
func List[T any](ctx context.Context, all, some func(context.Context) ([]T, error)) ([]T, error) {
	within := func(fraction float64, list func(context.Context) ([]T, error)) ([]T, error) {
		deadline, ok := ctx.Deadline()
		if !ok {
			return list(ctx)
		}
		ctx, cancel := context.WithTimeout(ctx, time.Duration(fraction*float64(time.Until(deadline))))
		defer cancel()
		return list(ctx)
	}
	found, first := within(2.0/3, all)
	if first == nil {
		return found, nil
	}
	found, err := within(0.5, some)
	switch {
	case err == nil || coverage.IsGap(err):
		return found, err
	case len(found) == 0:
		return nil, first
	}
	return found, fmt.Errorf("%w: %s", ErrIncomplete, err.Error()) // Wrapped, it would be reported as a cluster that is unreachable.
}
