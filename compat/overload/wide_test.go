//go:build synctests

package overload

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/cluster"
	"github.com/sluicelog/sluice/compat/internal/bubble"
	"github.com/sluicelog/sluice/compat/internal/overload"
	"github.com/sluicelog/sluice/compat/internal/site"
)

// loggingRig is one broker with a write-ahead log and the topic bulk.
type loggingRig struct {
	*rig
	http string
}

func startLogging(t *testing.T, partitions int) loggingRig {
	http := cluster.FreeAddress(t)
	s := site.Start(t, 1, "sluice.http.listeners="+http)
	s.Sluice(fmt.Sprintf("topic create bulk -p %d", partitions))
	return loggingRig{rig: &rig{Site: s, admin: kadm.NewClient(s.Connect())}, http: http}
}

func (r loggingRig) scrape(series string) float64 {
	text, err := site.Get(r.http, "/metrics")
	r.Must(err)

	_, rest, _ := strings.Cut(text, "\n"+series+" ")
	number, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(number, 64)
	r.Must(err)
	return value
}

// writeWide returns the MB/s of small batches for all partitions, on a volume with few operations.
func (r loggingRig) writeWide(clients int, latency time.Duration) float64 {
	load := overload.Load{Clients: clients, Acks: -1, BatchBytes: 16 << 10, RecordBytes: 7500, Bytes: 400e6}
	bubble.UseVolume(r.Brokers[0], bubble.Volume{BytesPerSecond: 125 << 20, IOPS: 750, Latency: latency})

	began := time.Now()
	r.begin(load)()
	return float64(load.Bytes) / 1e6 / time.Since(began).Seconds()
}

// leastWideRate is in MB/s. A sync of each batch's segment would give 12.
const leastWideRate = 45

// TestWideLoadOnFewOperations runs admission together with the rules of the write-ahead log. The log avoids overflows only
// if a round may wait for a checkpoint for longer than admission's goal, because otherwise the windows do not shrink.
func TestWideLoadOnFewOperations(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startLogging(t, 300)
		app := r.startApplication()

		var rate float64
		seen := app.During(func() { rate = r.writeWide(100, 600*time.Microsecond) })
		delay := seen.Events.Quantile(0.99)
		overflows := r.scrape("sluice_wal_overflows_total")
		held := r.scrape("sluice_wal_checkpoint_wait_seconds_total")
		t.Logf("%.0f MB/s, a p99 of %v, %.0f overflows, %.1f s for checkpoints", rate, delay, overflows, held)

		if rate < leastWideRate || delay > 500*time.Millisecond || len(seen.Failures) > 0 {
			t.Errorf("the load is too slow, or has disturbed the application: %v", seen.Failures)
		}
		if overflows > 50 || held == 0 {
			t.Error("the checkpoints have not slowed the load in time")
		}
		if r.scrape(`sluice_log_sync_rounds_total{route="wal"}`) < 5*r.scrape(`sluice_log_sync_rounds_total{route="segments"}`) {
			t.Error("the load has left the write-ahead log")
		}
	})
}

func TestFullVolumeIsSaturatedButNotSlow(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startLogging(t, 3)
		bubble.UseVolume(r.Brokers[0], bubble.Volume{BytesPerSecond: diskRate, IOPS: 3000, Latency: time.Millisecond})
		await := r.begin(lasting(40*time.Second, 1, -1, 1<<20))

		time.Sleep(38 * time.Second)
		if health := r.Sluice("cluster health"); strings.Contains(health, "is slow:") || r.scrape("sluice_disk_saturated") != 1 {
			t.Errorf("want a saturated disk that is not slow: %s", health)
		}

		await()
		time.Sleep(3 * time.Second)
		if r.scrape("sluice_disk_saturated") != 0 {
			t.Error("the disk is still saturated")
		}
	})
}
