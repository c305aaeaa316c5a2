package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/replica/engine"
)

// objectStore is the bucket that all brokers share. It delays, fails, hangs and corrupts requests, and applies failed ones late.
type objectStore struct {
	w       *World
	objects map[string]storedObject
	written map[string]bool // the keys of all partition objects that a broker has tried to write
	late    int             // failed requests that will still take effect
	hung    bool

	committed map[*Part]bucket.Pointer // with the newest manifest that any replica has applied
	discarded map[*engine.Partition]bool
}

type storedObject struct {
	data     []byte
	modified time.Time
}

const backupPrefix = "backups/"

var errStore = errors.New("the object store failed")

// storeClient is the store as one run of a broker reaches it. Only its tasks may call it.
type storeClient struct {
	*objectStore
	tasks *tasks
}

func (c storeClient) sleep(ctx context.Context, d time.Duration) {
	end := c.w.clock.Now().Add(d)
	c.tasks.Wait(func() bool { return ctx.Err() != nil || !c.hung && !c.w.clock.Now().Before(end) })
}

// request applies an effect between two delays. A write or deletion that fails or is cancelled may take effect later.
func (c storeClient) request(ctx context.Context, changes bool, effect func()) error {
	w := c.w
	delay := time.Duration(w.rng.IntN(30)) * time.Millisecond
	if !w.healing && w.chance(30) {
		delay *= 60
	}
	applied := false
	defer func() { // also if the broker crashes
		if !applied && changes && !w.healing && w.chance(700) {
			c.late++
			w.Stats.LateRequests++
			w.clock.AfterFunc(time.Duration(w.rng.IntN(4000))*time.Millisecond, func() {
				c.late--
				effect()
			})
		}
	}()
	if c.sleep(ctx, delay); ctx.Err() != nil {
		return ctx.Err()
	}
	if !w.healing && w.chance(60) {
		return errStore
	}
	applied = true
	effect()
	c.sleep(ctx, time.Duration(w.rng.IntN(30))*time.Millisecond)
	return ctx.Err()
}

// Put implements bucket.Store.
func (c storeClient) Put(ctx context.Context, key string, body bucket.Body) error {
	data, err := io.ReadAll(body.Reader)
	if err != nil {
		return err
	}
	if int64(len(data)) != body.Size {
		return fmt.Errorf("%s has %d bytes, and not %d", key, len(data), body.Size)
	}
	if c.written[key] {
		c.w.fail("bucket", "the name %s is reused", key)
	}
	c.written[key] = strings.HasPrefix(key, "topics/")
	return c.request(ctx, true, func() {
		c.objects[key] = storedObject{data, c.w.clock.Now()}
		_, _ = fmt.Fprint(c.w.digest, key)
		if strings.HasPrefix(key, backupPrefix) {
			c.w.Stats.Backups++
			_, _ = c.w.digest.Write(data)
		}
	})
}

// Get implements bucket.Store.
func (c storeClient) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	var o storedObject
	var found bool
	if err := c.request(ctx, false, func() { o, found = c.objects[key] }); err != nil {
		return nil, err
	}
	if !found {
		return nil, fmt.Errorf("%s: %w", key, bucket.ErrNotFound)
	}
	data := o.data[min(offset, int64(len(o.data))):]
	if length >= 0 {
		data = data[:min(length, int64(len(data)))]
	}
	if w := c.w; len(data) > 0 && !w.healing && strings.HasPrefix(key, "topics/") && w.chance(40) {
		data = slices.Clone(data)
		data[w.rng.IntN(len(data))] ^= 1 << w.rng.IntN(8)
		w.Stats.CorruptReads++
	}
	return io.NopCloser(bytes.NewReader(data)), nil
}

// List implements bucket.Store.
func (c storeClient) List(ctx context.Context, prefix string, visit func(bucket.Item) error) error {
	var items []bucket.Item
	err := c.request(ctx, false, func() {
		for _, key := range c.keys(prefix) {
			items = append(items, bucket.Item{Key: key, Size: int64(len(c.objects[key].data)), Modified: c.objects[key].modified})
		}
	})
	for i := 0; i < len(items) && err == nil; i++ {
		err = visit(items[i])
	}
	return err
}

// Delete implements bucket.Store.
func (c storeClient) Delete(ctx context.Context, key string) error {
	return c.request(ctx, true, func() {
		delete(c.objects, key)
		c.w.Stats.DeletedObjects++
	})
}

func (s *objectStore) keys(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.objects)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}
