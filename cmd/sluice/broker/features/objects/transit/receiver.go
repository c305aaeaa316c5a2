package transit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/transport"
)

var (
	errNoBucket = errors.New("sluice.remote.url is not set")
	errNoMemory = errors.New("its memory for downloads is full")
)

// receiver is a follower's side.
type receiver struct {
	*Options
	store *meteredStore
	used  atomic.Int64 // memory
	order order
}

// deliver serves methodDeliver. Sections are downloaded concurrently, and reach Raft in order.
func (r *receiver) deliver(ctx context.Context, from kafkaproto.NodeID, ref reference) (none struct{}, _ error) {
	switch {
	case ref.Offset < 0 || ref.Length < tagBytes:
		return none, kafkaproto.Corruptf("a section of %d bytes at offset %d", ref.Length, ref.Offset)
	case r.Bucket == nil:
		return none, errNoBucket
	case !r.reserve(ref.Length):
		return none, errNoMemory
	}

	release := func() { r.used.Add(-ref.Length) }
	messages, err := r.download(ctx, from, &ref, release)
	if err != nil {
		release()
		return none, err
	}

	if err := r.order.await(ctx, from, ref.Run, ref.After); err != nil {
		for i := range messages {
			messages[i].Release()
		}
		return none, fmt.Errorf("wait for the previous section: %w", err)
	}
	r.Raft.Raft(from, messages)
	r.order.advance(from, ref.Run, ref.Object)
	return none, nil
}

func (r *receiver) reserve(bytes int64) bool {
	if bytes > r.Memory {
		return false
	}
	if r.used.Add(bytes) > r.Memory {
		r.used.Add(-bytes)
		return false
	}
	return true
}

// download returns the messages of a section. Unless it fails, release is called when the engine has written them.
func (r *receiver) download(ctx context.Context, from kafkaproto.NodeID, ref *reference, release func()) ([]transport.Message, error) {
	body, err := r.store.Get(ctx, objectKey(from, ref.Run, ref.Object), ref.Offset, ref.Length)
	if err != nil {
		return nil, err
	}
	defer body.Close()

	sealed := make([]byte, ref.Length)
	if _, err := io.ReadFull(body, sealed); err != nil {
		return nil, err
	}
	plain, err := ref.Key.open(sealed)
	if err != nil {
		return nil, err
	}
	return transport.ParseBundle(plain, release)
}

// order knows the last section that was delivered from each broker. It only saves repetitions: Raft rejects an append
// that comes too early.
type order struct {
	mu      sync.Mutex
	last    map[kafkaproto.NodeID]position
	waiting []*waiter
}

type position struct{ run, object uint64 }

func (p position) reaches(other position) bool { return p.run == other.run && p.object >= other.object }

type waiter struct {
	from  kafkaproto.NodeID
	after position
	done  func(error)
}

// await returns once a section has been delivered. Object 0 names none.
func (o *order) await(ctx context.Context, from kafkaproto.NodeID, run, object uint64) error {
	w := &waiter{from: from, after: position{run, object}}
	defer o.forget(w)

	return task.AwaitErr(ctx, func(done func(error)) {
		o.mu.Lock()
		defer o.mu.Unlock()
		if object == 0 || o.last[from].reaches(w.after) {
			done(nil)
			return
		}
		w.done = done
		o.waiting = append(o.waiting, w)
	})
}

func (o *order) forget(w *waiter) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.waiting = slices.DeleteFunc(o.waiting, func(other *waiter) bool { return other == w })
}

func (o *order) advance(from kafkaproto.NodeID, run, object uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.last == nil {
		o.last = make(map[kafkaproto.NodeID]position)
	}
	if now := (position{run, object}); !o.last[from].reaches(now) {
		o.last[from] = now
	}

	o.waiting = slices.DeleteFunc(o.waiting, func(w *waiter) bool {
		ready := w.from == from && o.last[from].reaches(w.after)
		if ready {
			w.done(nil)
		}
		return ready
	})
}
