package ownership

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/log/remotetest"
)

func TestFenceOutlastsTheLongerLease(t *testing.T) {
	for _, each := range []struct{ controller, brokers, claimant time.Duration }{
		{10 * time.Minute, 10 * time.Minute, time.Second}, {time.Second, time.Hour, time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			store, old, c := new(remotetest.Bucket), newCluster(t), newCluster(t)
			old.intervals, c.intervals = []time.Duration{each.controller, each.brokers, each.brokers}, slices.Repeat([]time.Duration{each.claimant}, 3)
			old.start(store).after(time.Minute, Owned)
			c.start(store).after(time.Second/2, Foreign)
			want, oldLease := 3*max(each.controller, each.claimant), old.nodes[1].guard.lease.Load()
			if got := c.nodes[0].FenceTime(); got != want {
				t.Errorf("a claim takes %v, not %v", want, got)
			}
			old.stop() // its brokers could have kept their leases
			c.claim()
			c.active.Store(1)
			c.after(want-time.Second, Fencing)
			if c.after(10*time.Second, Owned); oldLease.Valid() {
				t.Error("the old lease outlasts the claim")
			}
		})
	}
}

func TestWritesAreSpacedAndRetriedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var last time.Time
		store, failUntil := new(remotetest.Bucket), time.Now().Add(interval+5*time.Second)
		failFrom := time.Now().Add(5 * time.Second)
		store.SetFaults(func(op remotetest.Op, _ string) (f remotetest.Fault) {
			if op != remotetest.Put {
				return f
			}
			if time.Since(last) < time.Second {
				t.Errorf("two writes within %v", time.Since(last))
			}
			if last = time.Now(); last.After(failFrom) && last.Before(failUntil) {
				f.Err = errors.New("slow down")
			}
			return f
		})
		c := newCluster(t).start(store)
		c.after(5*time.Second, Owned)
		c.after(interval+maxRetryGap, Owned)
		c.stop()
		other := newCluster(t).start(store)
		time.Sleep(5*retryEvery - time.Millisecond)
		other.claim()
		other.after(2*settings.Lease(), Owned)
	})
}

func TestStoreWithoutOverwritesIsNeverOwned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, written := new(remotetest.Bucket), false
		store.SetFaults(func(op remotetest.Op, _ string) (f remotetest.Fault) {
			if op == remotetest.Put && written {
				f.Err = errors.New("locked")
			}
			written = written || op == remotetest.Put
			return f
		})
		c := newCluster(t).start(store)
		for range 600 {
			if time.Sleep(time.Second); c.writes() {
				t.Fatal("the cluster may upload")
			}
		}
		if got := c.nodes[0].Status(); !strings.Contains(got.Problem, "does not overwrite") {
			t.Errorf("%+v", got)
		}
		store.SetFaults(nil)
		c.after(2*maxRetryGap, Owned)
	})
}
