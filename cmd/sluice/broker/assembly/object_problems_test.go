package assembly

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/remotetest"
)

// Problem waits until the broker lists a kind of problem, and returns a function that waits until it has dropped it.
func (q *queue) Problem(kind string) (cleared func()) {
	await := func(want bool) {
		q.Helper()
		isKind := func(p health.Problem) bool { return p.Kind == kind }
		for deadline := time.Now().Add(20 * time.Minute); slices.ContainsFunc(q.Problems(), isKind) != want; time.Sleep(time.Second) {
			if time.Now().After(deadline) {
				q.Fatalf("want %s to be listed: %t; got %v", kind, want, q.Problems())
			}
		}
	}
	await(true)
	return func() { await(false) }
}

// bubbleClock starts at zero, as in a process. The system's monotonic time is negative in a bubble.
type bubbleClock struct {
	clock.Clock
	began time.Time
}

func (c bubbleClock) Steady() time.Duration { return time.Since(c.began) }

// TestProblemsOfALongStoreOutage covers the kinds that take over a minute to appear.
func TestProblemsOfALongStoreOutage(t *testing.T) {
	runQueue(t, func(q *queue) {
		static, _, err := config.NewStatic(config.Layer{Name: "test", Values: map[string]string{
			"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1", "log.cleaner.dedupe.buffer.size": "1048576",
			config.RemoteURLKey: "file:///bucket", "sluice.remote.upload.interval.ms": "5000",
		}})
		q.must(err)
		store := new(remotetest.Bucket)
		q.options.Config, q.options.Bucket, q.options.Clock = config.NewResolver(static), store, bubbleClock{clock.System, time.Now()}
		q.restart()
		q.set(meta.ResourceTopic, "jobs", "remote.storage.enable=true", "cleanup.policy=compact", "max.compaction.lag.ms=10000")
		q.produce("a1 b1")
		if time.Sleep(5 * time.Minute); len(q.Problems()) > 0 {
			q.Fatalf("before the outage: %v", q.Problems())
		}

		store.SetFaults(func(op remotetest.Op, key string) (f remotetest.Fault) {
			if op == remotetest.Put && key != "owner" {
				f.Err = errors.New("the bucket is full")
			}
			return f
		})
		q.produce("a2 b2")
		cleared := []func(){q.Problem("remote_stale"), q.Problem("remote_upload_lag"), q.Problem("remote_backup_late")}
		store.SetFaults(nil)
		for _, await := range cleared {
			await()
		}
		if time.Sleep(time.Minute); len(q.Problems()) > 0 {
			q.Errorf("after the outage: %v", q.Problems())
		}
	})
}
