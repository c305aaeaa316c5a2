package objectstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
)

const (
	checkBytes   = 10 << 20
	checkObjects = 1005 // more than a page of a listing
	checkWorkers = 8
	// rewritePause separates the changes of one object, because Google and R2 allow one per second.
	rewritePause = 1100 * time.Millisecond
)

// Result is the outcome of a step of Check.
type Result struct {
	Step      string `json:"step"`
	LatencyMs int64  `json:"latencyMs"`
	Error     string `json:"error,omitempty"`
	// Note describes a setting of the store that can be harmful. It is no failure.
	Note string `json:"note,omitempty"`
}

// Check tests whether a store keeps the contract of bucket.Store. It changes only a new folder under
// bucket.CheckPrefix, and empties that even after the context has ended. The timeout bounds each request.
func Check(ctx context.Context, store bucket.Store, timeout time.Duration) []Result {
	return (&checker{store: store, timeout: timeout, objects: checkObjects, pause: rewritePause}).run(ctx)
}

type checker struct {
	store          bucket.Store
	timeout, pause time.Duration
	objects        int

	folder  string
	data    []byte
	written []string // the keys of all attempts
	results []Result
}

func (c *checker) run(ctx context.Context) []Result {
	c.folder, c.data = bucket.CheckPrefix+rand.Text()+"/", make([]byte, checkBytes)
	_, _ = rand.Read(c.data) // never fails
	if !c.step(ctx, "read a missing object", 0, func(ctx context.Context) error { return c.isMissing(ctx, "a/1/x", "") }) {
		return c.results
	}
	c.written = []string{"a/1/x"}
	wrote := c.step(ctx, "write", 0, func(ctx context.Context) error { return c.put(ctx, "a/1/x", bucket.BodyOf([]byte("old"))) })
	if wrote {
		c.note(ctx, c.expiryNote)
	}
	if wrote && c.step(ctx, "overwrite with 10 MiB", c.pause, func(ctx context.Context) error { return c.put(ctx, "a/1/x", bucket.BodyOf(c.data)) }) {
		c.written = append(c.written, "a/1/rejected", "a/10/y", "empty", "none")
		c.step(ctx, "read ranges", 0, c.ranges)
		c.step(ctx, "reject a wrong digest or size", c.pause, c.rejectsBadBodies)
		c.step(ctx, "list directly after a write", 0, c.listsAtOnce)
		c.step(ctx, "delete", c.pause, c.deletes)
		c.step(ctx, fmt.Sprintf("write and list %d objects in order", c.objects), 0, c.listsInOrder)
	}
	cleaned := c.step(context.WithoutCancel(ctx), "clean up", c.pause, func(ctx context.Context) error {
		if err := cmp.Or(each(ctx, c.written, c.remove), c.lists(ctx, "")); err != nil {
			return fmt.Errorf("objects may remain under %s: %w", c.folder, err)
		}
		return nil
	})
	if wrote && cleaned {
		c.note(ctx, c.versionsNote)
	}
	return c.results
}

// step records the result of a test, which begins after a pause.
func (c *checker) step(ctx context.Context, name string, pause time.Duration, test func(context.Context) error) bool {
	_ = task.Sleep(ctx, clock.System, pause) // the test fails too
	began := time.Now()
	err := test(ctx)
	r := Result{Step: name, LatencyMs: time.Since(began).Milliseconds()}
	if err != nil {
		r.Error = err.Error()
	}
	c.results = append(c.results, r)
	return err == nil
}

func each(ctx context.Context, keys []string, do func(context.Context, string) error) error {
	errs := make([]error, checkWorkers)
	task.Parallel(ctx, checkWorkers, func(worker int) {
		for i := worker; i < len(keys) && errs[worker] == nil; i += checkWorkers {
			errs[worker] = do(ctx, keys[i])
		}
	})
	return cmp.Or(errs...)
}

func (c *checker) put(ctx context.Context, key string, body bucket.Body) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	return c.store.Put(ctx, c.folder+key, body)
}

func (c *checker) remove(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	return (*gate.Gate)(nil).Pass(key, gate.Command("remote check"), func() error { return c.store.Delete(ctx, c.folder+key) })
}

// reads fails unless a range has some content.
func (c *checker) reads(ctx context.Context, key string, offset, length int64, want []byte) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	body, err := c.store.Get(ctx, c.folder+key, offset, length)
	if err != nil {
		return err
	}
	defer body.Close()
	got, err := io.ReadAll(io.LimitReader(body, checkBytes+1))
	if err == nil && !bytes.Equal(got, want) {
		return fmt.Errorf("the %d bytes from offset %d of %s are not the %d that were written", len(got), offset, key, len(want))
	}
	return err
}

// lists fails unless a listing has exactly some entries, as KEY=SIZE.
func (c *checker) lists(ctx context.Context, prefix string, want ...string) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	var got []string
	err := c.store.List(ctx, c.folder+prefix, func(item bucket.Item) error {
		if time.Since(item.Modified).Abs() > time.Hour {
			return fmt.Errorf("a new object has the time %s: %s", item.Modified.Format(time.RFC3339), clocksDisagree)
		}
		got = append(got, fmt.Sprint(strings.TrimPrefix(item.Key, c.folder), "=", item.Size))
		return nil
	})
	if err == nil && !slices.Equal(got, want) {
		return fmt.Errorf("the listing of %s* has %d objects (%.80q) instead of %d (%.80q) in that order",
			prefix, len(got), strings.Join(got, " "), len(want), strings.Join(want, " "))
	}
	return err
}

// isMissing fails if an object, or any under a prefix, exists.
func (c *checker) isMissing(ctx context.Context, key, prefix string) error {
	if err := c.reads(ctx, key, 0, 0, nil); !errors.Is(err, bucket.ErrNotFound) {
		return cmp.Or(err, fmt.Errorf("%s can be read, but should not exist", key))
	}
	return c.lists(ctx, prefix)
}

func (c *checker) ranges(ctx context.Context) error {
	const size = checkBytes
	for _, r := range [][2]int64{{0, -1}, {0, 1}, {0, 0}, {5, 0}, {7, 9 << 20}, {size - 3, -1}, {size - 3, 100}, {size, 5}, {size + 9, -1}} {
		want := c.data[min(r[0], size):]
		if r[1] >= 0 {
			want = want[:min(r[1], int64(len(want)))]
		}
		if err := c.reads(ctx, "a/1/x", r[0], r[1], want); err != nil {
			return err
		}
	}
	return nil
}

// rejectsBadBodies also requires that a rejected write leaves the old object, or none.
func (c *checker) rejectsBadBodies(ctx context.Context) error {
	for _, key := range []string{"a/1/x", "a/1/rejected"} {
		wrong, short := bucket.BodyOf([]byte("abc")), bucket.BodyOf([]byte("abc"))
		wrong.MD5[0]++
		short.Reader = strings.NewReader("ab")
		if c.put(ctx, key, wrong) == nil || c.put(ctx, key, short) == nil {
			return errors.New("the store accepts an object that differs from its MD5 or size")
		}
	}
	return cmp.Or(c.reads(ctx, "a/1/x", 0, 3, c.data[:3]), c.isMissing(ctx, "a/1/rejected", "a/1/r"))
}

func (c *checker) listsAtOnce(ctx context.Context) error {
	x := fmt.Sprint("a/1/x=", checkBytes)
	return cmp.Or(c.put(ctx, "a/10/y", bucket.BodyOf([]byte("yy"))), c.put(ctx, "empty", bucket.BodyOf(nil)),
		c.lists(ctx, "", x, "a/10/y=2", "empty=0"), c.lists(ctx, "a/1", x, "a/10/y=2"), c.lists(ctx, "a/1/", x),
		c.lists(ctx, "em", "empty=0"), c.lists(ctx, "a/2/"), c.reads(ctx, "empty", 0, -1, nil))
}

func (c *checker) deletes(ctx context.Context) error {
	return cmp.Or(c.remove(ctx, "none"), c.remove(ctx, "a/1/x"), c.isMissing(ctx, "a/1/x", "a/1/"))
}

func (c *checker) listsInOrder(ctx context.Context) error {
	var keys, want []string
	for i := range c.objects {
		keys, want = append(keys, fmt.Sprintf("many/%05d", i)), append(want, fmt.Sprintf("many/%05d=1", i))
	}
	c.written = append(c.written, keys...)
	return cmp.Or(each(ctx, keys, func(ctx context.Context, key string) error { return c.put(ctx, key, bucket.BodyOf([]byte("m"))) }),
		c.lists(ctx, "many/", want...))
}
