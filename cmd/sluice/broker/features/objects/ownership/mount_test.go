package ownership

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remotetest"
)

func TestUnmountedDirectoryIsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, ctx := new(remotetest.Bucket), t.Context()
		c := newCluster(t).start(store)
		c.after(2*interval, Owned)
		node := c.nodes[0]
		before, err := read(ctx, store)
		if err != nil {
			t.Fatal(err)
		}
		store.SetObject(ownerKey, nil)
		_, getErr := node.guard.Get(ctx, "k", 0, -1)
		for op, err := range map[string]error{
			"get": getErr, "put": node.guard.Put(ctx, "k", bucket.BodyOf(nil)), "delete": node.guard.Delete(ctx, "k"),
			"list": node.guard.List(ctx, "", func(bucket.Item) error { return nil }), "renew": node.write(ctx, before, before.Token, ""),
		} {
			if !errors.Is(err, errUnmounted) {
				t.Errorf("%s: %v", op, err)
			}
		}
		c.after(2*interval, Missing)
		if remedy := node.Status().Remedy; !strings.HasPrefix(remedy, "mount ") {
			t.Errorf("the remedy is %q", remedy)
		}
	})
}

func TestBareMountPointIsNotClaimed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mounted atomic.Bool
		c := newCluster(t)
		c.mounted = func() error {
			if mounted.Load() {
				return nil
			}
			return errUnmounted
		}

		store := new(remotetest.Bucket)
		c.start(store).after(5*interval, Unreachable)
		if _, err := c.nodes[0].Claim(t.Context()); !errors.Is(err, errUnmounted) {
			t.Errorf("the claim returned %v", err)
		}
		if r, err := read(t.Context(), store); err != nil || !r.empty {
			t.Errorf("the mount point holds %+v, %v", r, err)
		}

		mounted.Store(true)
		c.after(5*interval, Owned)
	})
}
