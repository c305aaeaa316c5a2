package roundtrip

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// longest caps a measurement, which includes a name lookup and may include a lost packet.
	longest = 500 * time.Millisecond
	// far is the round trip from which saving one is worth additional connections.
	far = 10 * time.Millisecond
	// tripsPerLimit covers a connection with TLS and SCRAM, which takes up to eight round trips, and a few requests.
	tripsPerLimit = 12
)

type measureKey struct{}

// Measuring returns a context that keeps what Note records, for itself and for the contexts derived from it.
func Measuring(ctx context.Context) context.Context {
	return context.WithValue(ctx, measureKey{}, new(atomic.Int64))
}

// Note records the time that a TCP connection took to open. Unlike a response, that does not depend on a broker's load.
func Note(ctx context.Context, took time.Duration) {
	if measured, ok := ctx.Value(measureKey{}).(*atomic.Int64); ok {
		measured.Store(int64(min(took, longest)))
	}
}

// Of returns the last measurement, or 0.
func Of(ctx context.Context) time.Duration {
	if measured, ok := ctx.Value(measureKey{}).(*atomic.Int64); ok {
		return time.Duration(measured.Load())
	}
	return 0
}

// Far reports whether round trips, and not the brokers' work, decide how long an operation takes.
func Far(ctx context.Context) bool { return Of(ctx) >= far }

// Extend adds the time of a new connection and a few requests to a limit that suits a near cluster.
func Extend(ctx context.Context, limit time.Duration) time.Duration {
	return limit + tripsPerLimit*Of(ctx)
}
