package throttle

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

func TestParallelRequestsKeepTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate, size, seconds = 100_000, 500_000, 60
		f := newFixture(quota.Entity{User: quota.Name{Default: true}}, quota.Limits{quota.Fetch: rate})
		f.o.Clock = clock.System
		ctx, cancel := context.WithTimeout(t.Context(), seconds*time.Second)
		defer cancel()
		var read atomic.Int64
		var requests sync.WaitGroup
		for range 100 {
			requests.Go(func() {
				a := f.client("alice", "")
				if done, err := a.Await(ctx, quota.Fetch, quota.RequestTime); err == nil {
					defer done()
					time.Sleep(10 * time.Millisecond)
					a.Charge(quota.Fetch, size)
					read.Add(size)
				}
			})
		}
		requests.Wait()
		if got := read.Load(); got < rate*seconds-size || got > rate*(seconds+1)+size || len(f.turns) > 0 {
			t.Errorf("read %d bytes in %d s at %d bytes per second; %d queues remain", got, seconds, rate, len(f.turns))
		}
	})
}
