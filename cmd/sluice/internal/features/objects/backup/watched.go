package backup

import (
	"context"
	"errors"
	"io"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/bucket"
)

// watched ends a read or a listing that makes no progress for storeTimeout, and sets no other deadline on it.
type watched struct {
	bucket.Store
	clock clock.Clock
}

func (s *Service) watched() watched { return watched{s.o.Bucket, s.o.Clock} }

func (w watched) watch(ctx context.Context) (_ context.Context, stalled clock.Timer, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stalled = w.clock.AfterFunc(storeTimeout, func() { cancel(errors.New("the store does not respond")) })
	return ctx, stalled, func() { stalled.Stop(); cancel(nil) }
}

// List implements bucket.Store.
func (w watched) List(ctx context.Context, prefix string, visit func(bucket.Item) error) error {
	ctx, stalled, end := w.watch(ctx)
	defer end()
	return w.Store.List(ctx, prefix, func(item bucket.Item) error {
		stalled.Reset(storeTimeout)
		return visit(item)
	})
}

// Put implements bucket.Store.
func (w watched) Put(ctx context.Context, key string, body bucket.Body) error {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	return w.Store.Put(ctx, key, body)
}

// Get implements bucket.Store.
func (w watched) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	ctx, stalled, end := w.watch(ctx)
	body, err := w.Store.Get(ctx, key, offset, length)
	if err != nil {
		end()
		return nil, err
	}
	return watchedBody{body, stalled, end}, nil
}

type watchedBody struct {
	io.ReadCloser
	stalled clock.Timer
	end     func()
}

func (b watchedBody) Read(p []byte) (int, error) {
	b.stalled.Reset(storeTimeout)
	return b.ReadCloser.Read(p)
}

func (b watchedBody) Close() error {
	defer b.end()
	return b.ReadCloser.Close()
}
