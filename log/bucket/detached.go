package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
)

const (
	// maxStuck bounds the threads that remain in the file system after their callers have given up.
	maxStuck = 256
	// pipeBytes is the most that one handoff between the goroutines carries.
	pipeBytes = 256 << 10
)

var errStuck = errors.New("the file system of sluice.remote.url does not respond")

// detached ends each call with its context, also if the store blocks in a system call, as on a hung NFS mount. The
// store runs on a goroutine that never touches the caller's buffers, and that ends when the system call returns.
type detached struct {
	blocking Store
	stuck    atomic.Int64
}

// start runs a call on its own goroutine, and then passes its result to done.
func (d *detached) start(ctx context.Context, call func() error, done func(error)) {
	if d.stuck.Load() >= maxStuck {
		done(errStuck)
		return
	}
	stop := context.AfterFunc(ctx, func() { d.stuck.Add(1) })
	go func() {
		err := call()
		if !stop() {
			d.stuck.Add(-1)
		}
		done(err)
	}()
}

// noResponse is the error of a call whose context has ended.
func noResponse(ctx context.Context) error {
	return fmt.Errorf("no response from the file system of sluice.remote.url: %w", context.Cause(ctx))
}

func await(ctx context.Context, result <-chan error) error {
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return noResponse(ctx)
	}
}

// VerifiesCRC is true, because a directory writes with Body.CopyTo.
func (*detached) VerifiesCRC(context.Context) bool { return true }

func (d *detached) Put(ctx context.Context, key string, body Body) error {
	r, w := io.Pipe()
	defer context.AfterFunc(ctx, func() { r.CloseWithError(noResponse(ctx)) })()
	source, result := body.Reader, make(chan error, 1)
	body.Reader = r
	d.start(ctx, func() error { return d.blocking.Put(ctx, key, body) }, func(err error) {
		result <- err
		_ = r.Close()
	})
	_, err := io.Copy(w, source)
	w.CloseWithError(err)
	return await(ctx, result)
}

func (d *detached) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	r, w := io.Pipe()
	opened := make(chan error, 2)
	stop := context.AfterFunc(ctx, func() { w.CloseWithError(noResponse(ctx)) })
	d.start(ctx, func() error {
		object, err := d.blocking.Get(ctx, key, offset, length)
		if err != nil {
			return err
		}
		defer object.Close()
		opened <- nil
		size := int64(pipeBytes / 8)
		if length > 0 {
			size = min(length, pipeBytes)
		}
		_, err = io.CopyBuffer(w, object, make([]byte, size))
		return err
	}, func(err error) {
		stop()
		opened <- err
		w.CloseWithError(err)
	})
	if err := await(ctx, opened); err != nil {
		_ = r.Close()
		return nil, err
	}
	return r, nil
}

func (d *detached) List(ctx context.Context, prefix string, visit func(Item) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	items, result := make(chan Item), make(chan error, 1)
	send := func(item Item) error {
		select {
		case items <- item:
			return nil
		case <-ctx.Done():
			return noResponse(ctx)
		}
	}
	d.start(ctx, func() error { return d.blocking.List(ctx, prefix, send) }, func(err error) { result <- err })
	for {
		select {
		case item := <-items:
			if err := visit(item); err != nil {
				return err
			}
		case err := <-result:
			return err
		case <-ctx.Done():
			return noResponse(ctx)
		}
	}
}

func (d *detached) Delete(ctx context.Context, key string) error {
	result := make(chan error, 1)
	d.start(ctx, func() error { return d.blocking.Delete(ctx, key) }, func(err error) { result <- err })
	return await(ctx, result)
}
