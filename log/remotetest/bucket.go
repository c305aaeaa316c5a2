package remotetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/bucket"
)

// ErrInjected is the error of a request that a Fault fails without naming an error.
var ErrInjected = errors.New("injected object storage failure")

// Op is a kind of request.
type Op string

// The kinds of request.
const (
	Put    Op = "put"
	Get    Op = "get"
	List   Op = "list"
	Delete Op = "delete"
)

// Fault says how a request misbehaves. The zero value is no fault.
type Fault struct {
	// Delay passes before the request takes effect.
	Delay time.Duration
	// Hang blocks the request until its context ends, or until the faults are replaced.
	Hang bool
	// Err fails the request without effect.
	Err error
	// Late fails a write or deletion, which takes effect after this time all the same.
	Late time.Duration
	// Corrupt flips a bit in the bytes that a Get returns.
	Corrupt bool
}

// Bucket is a bucket.Store in memory. The zero value is ready to use.
type Bucket struct {
	// Clock times delays and modifications; nil means the system's. Set it before the first request.
	Clock clock.Clock

	mu       sync.Mutex
	objects  map[string]object
	counts   map[Op]int
	faults   func(op Op, key string) Fault
	replaced chan struct{}
}

type object struct {
	data     []byte
	modified time.Time
}

// SetFaults has decide choose the fault of each request, and releases hanging requests. Nil ends all faults. For a
// listing, key is the prefix. Calls of decide do not overlap, and must not use the bucket.
func (b *Bucket) SetFaults(decide func(op Op, key string) Fault) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.replaced != nil {
		close(b.replaced)
	}
	b.faults, b.replaced = decide, make(chan struct{})
}

// Count returns the number of requests of a kind so far, failed ones included.
func (b *Bucket) Count(op Op) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.counts[op]
}

// Keys returns the sorted keys with a prefix, without a request.
func (b *Bucket) Keys(prefix string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(b.objects)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

// Object returns a copy of an object, without a request.
func (b *Bucket) Object(key string) (data []byte, ok bool) {
	o, ok := b.lookup(key)
	return bytes.Clone(o.data), ok
}

// SetObject replaces an object without a request. Nil removes it.
func (b *Bucket) SetObject(key string, data []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.objects == nil {
		b.objects = make(map[string]object)
	}
	if b.objects[key] = (object{data, b.clock().Now()}); data == nil {
		delete(b.objects, key)
	}
}

func (b *Bucket) lookup(key string) (object, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	o, ok := b.objects[key]
	return o, ok
}

func (b *Bucket) clock() clock.Clock {
	if b.Clock == nil {
		return clock.System
	}
	return b.Clock
}

// begin counts a request, and waits as its fault says.
func (b *Bucket) begin(ctx context.Context, op Op, key string) (f Fault, err error) {
	b.mu.Lock()
	if b.counts == nil {
		b.counts = make(map[Op]int)
	}
	b.counts[op]++
	if b.faults != nil {
		f = b.faults(op, key)
	}
	over := b.replaced
	b.mu.Unlock()
	if f.Delay > 0 && !f.Hang {
		passed := make(chan struct{})
		defer b.clock().AfterFunc(f.Delay, func() { close(passed) }).Stop()
		over = passed
	}
	if f.Delay > 0 || f.Hang {
		select {
		case <-over:
		case <-ctx.Done():
		}
	}
	if ctx.Err() != nil {
		return f, context.Cause(ctx)
	}
	return f, f.Err
}

func (b *Bucket) change(f Fault, key string, data []byte) error {
	if f.Late > 0 {
		b.clock().AfterFunc(f.Late, func() { b.SetObject(key, data) })
		return ErrInjected
	}
	b.SetObject(key, data)
	return nil
}

// Put implements bucket.Store.
func (b *Bucket) Put(ctx context.Context, key string, body bucket.Body) error {
	f, err := b.begin(ctx, Put, key)
	if err != nil {
		return err
	}
	data := bytes.NewBuffer(make([]byte, 0, body.Size))
	if err := body.CopyTo(data); err != nil {
		return err
	}
	return b.change(f, key, data.Bytes())
}

// Get implements bucket.Store.
func (b *Bucket) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	f, err := b.begin(ctx, Get, key)
	if err != nil {
		return nil, err
	}
	o, ok := b.lookup(key)
	if !ok {
		return nil, fmt.Errorf("%s: %w", key, bucket.ErrNotFound)
	}
	data := o.data[min(offset, int64(len(o.data))):]
	if length >= 0 {
		data = data[:min(length, int64(len(data)))]
	}
	if f.Corrupt && len(data) > 0 {
		data = bytes.Clone(data)
		data[len(data)/2] ^= 1
	}
	return io.NopCloser(bytes.NewReader(data)), nil
}

// List implements bucket.Store.
func (b *Bucket) List(ctx context.Context, prefix string, visit func(bucket.Item) error) error {
	if _, err := b.begin(ctx, List, prefix); err != nil {
		return err
	}
	for _, key := range b.Keys(prefix) {
		if o, ok := b.lookup(key); ok {
			if err := visit(bucket.Item{Key: key, Size: int64(len(o.data)), Modified: o.modified}); err != nil {
				return err
			}
		}
	}
	return nil
}

// Delete implements bucket.Store.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	f, err := b.begin(ctx, Delete, key)
	if err != nil {
		return err
	}
	return b.change(f, key, nil)
}
