package decode

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const (
	// pageBytes is the estimated size of all values that one page may decode.
	pageBytes = 64 << 20
	// minValueBytes is the size that a value may still have after that, so that large values do not hide small ones.
	minValueBytes = 128 << 10
	// largeValueBytes separates the values that take from memory.LargeBatches.
	largeValueBytes = 1 << 20
	// valueCopies allows for the decoded value, its JSON text and the garbage of both.
	valueCopies = 4
	// scanWait bounds the wait for memory within a scan.
	scanWait = time.Second
)

var errPageFull = errors.New("other values on this page have used its 64 MiB for decoding; open the record to decode it")

type pageKey struct{}

// WithPageLimit returns a context whose Decode calls share one limit.
func WithPageLimit(ctx context.Context) context.Context {
	return context.WithValue(ctx, pageKey{}, new(atomic.Int64))
}

type scanKey struct{}

// WithinScan returns a context for decoding one value during a search. The value does not count toward the page's limit.
// The caller holds memory for its batch, so the value waits only briefly for more.
func WithinScan(ctx context.Context) context.Context {
	return context.WithValue(WithPageLimit(ctx), scanKey{}, true)
}

// metered is a codec whose values can be much larger than their payloads.
type metered interface {
	// measure estimates the decoded size without decoding. It stops with errTooLarge when the size passes limit.
	measure(payload []byte, limit int) (size int, err error)
}

// reserve measures a value, charges it to its page and waits for its memory.
func reserve(ctx context.Context, c metered, payload []byte) (memory.Reservation, error) {
	used, ok := ctx.Value(pageKey{}).(*atomic.Int64)
	if !ok {
		used = new(atomic.Int64)
	}
	limit := int(min(max(pageBytes-used.Load(), minValueBytes), maxDecodedBytes))
	size, err := c.measure(payload, limit)
	used.Add(int64(min(size, limit)))
	if ctx.Value(scanKey{}) != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, scanWait)
		defer cancel()
	}
	switch {
	case size > limit && limit < maxDecodedBytes:
		return memory.Reservation{}, errPageFull
	case err != nil:
		return memory.Reservation{}, err
	case size > largeValueBytes:
		return memory.LargeBatches.ReserveContext(ctx, valueCopies*size)
	}
	return memory.SmallBatches.ReserveContext(ctx, valueCopies*size)
}
