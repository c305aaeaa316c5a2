package retry

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The pauses follow a complete attempt, so they need not depend on the round trip.
const (
	firstBackoff = 50 * time.Millisecond
	maxBackoff   = 500 * time.Millisecond
)

// Retriable reports whether the same request may succeed later.
func Retriable(err error) bool {
	if err == nil {
		return false
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return true
	}
	// franz-go does not export its error for a broker that has left the metadata.
	return kerr.IsRetriable(err) || errors.Is(err, kerr.ConcurrentTransactions) ||
		strings.HasSuffix(err.Error(), "unknown broker") || kgo.IsRetryableBrokerErr(err)
}

// Do calls attempt until it succeeds, fails permanently or ctx ends. At the deadline it returns the last
// retriable error, which explains more than the deadline does.
func Do(ctx context.Context, attempt func() error) error {
	var last error
	for backoff := firstBackoff; ; backoff = min(2*backoff, maxBackoff) {
		err := attempt()
		switch {
		case last != nil && errors.Is(err, context.DeadlineExceeded):
			return last
		case !Retriable(err):
			return err
		}
		last = err
		wait, cancel := context.WithTimeout(ctx, backoff)
		<-wait.Done()
		cancel()
		if errors.Is(ctx.Err(), context.Canceled) {
			return ctx.Err()
		}
		if ctx.Err() != nil {
			return last
		}
	}
}

// Value is Do for an attempt that has a result.
func Value[T any](ctx context.Context, attempt func() (T, error)) (T, error) {
	var result T
	err := Do(ctx, func() (err error) {
		result, err = attempt()
		return err
	})
	return result, err
}
