//go:build synctests

package overload

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/overload"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// loggingRig is one broker with a write-ahead log and the topic bulk.
type loggingRig struct {
	*rig
	http string
}

func startLogging(t *testing.T, partitions int, overrides ...string) loggingRig {
	http := cluster.FreeAddress(t)
	s := site.Start(t, 1, append(overrides, "sluice.http.listeners="+http)...)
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
func (r loggingRig) writeWide(clients int, bytes int64, iops float64, latency time.Duration) float64 {
	load := overload.Load{Clients: clients, Acks: -1, BatchBytes: 16 << 10, RecordBytes: 7500, Bytes: bytes}
	bubble.UseVolume(r.Brokers[0], bubble.Volume{BytesPerSecond: 125 << 20, IOPS: iops, Latency: latency})

	began := time.Now()
	r.begin(load)()
	return float64(load.Bytes) / 1e6 / time.Since(began).Seconds()
}

// TestWideLoadOnFewOperations runs admission together with the rules of the write-ahead log. A checkpoint of 300 segments takes
// at least a second here, and commits could fill a file of 16 MiB in a fraction of that. Hundreds of appends overflow
// unless rounds can wait for it. Whether one has to wait depends on the schedule, so the test only reports that time.
func TestWideLoadOnFewOperations(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startLogging(t, 300, fmt.Sprint("sluice.wal.max.bytes=", 32<<20))
		app := r.startApplication()

		var rate float64
		seen := app.During(func() { rate = r.writeWide(20, 80e6, 300, 600*time.Microsecond) })
		delay := seen.Events.Quantile(0.99)
		overflows := r.scrape("sluice_wal_overflows_total")
		held := r.scrape("sluice_wal_checkpoint_wait_seconds_total")
		t.Logf("%.0f MB/s, a p99 of %v, %.0f overflows, %.1f s for checkpoints", rate, delay, overflows, held)

		const leastRate = 7 // in MB/s; a sync of each batch's segment would give 4.5
		if rate < leastRate || delay > time.Second || len(seen.Failures) > 0 {
			t.Errorf("the load is too slow, or has disturbed the application: %v", seen.Failures)
		}
		if overflows > 100 {
			t.Error("the checkpoints have not slowed the load in time")
		}
		if r.scrape(`sluice_log_sync_rounds_total{route="wal"}`) < 5*r.scrape(`sluice_log_sync_rounds_total{route="segments"}`) {
			t.Error("the load has left the write-ahead log")
		}
	})
}

// TestWideLoadAlone has a goal of admission above the longest wait for a checkpoint. Rounds may then overflow, but must not
// keep doing so, which would give about 20 MB/s. A run takes seconds of CPU, so only "make soak" has any.
func TestWideLoadAlone(t *testing.T) {
	const leastRate = 35 // in MB/s

	run := tier.Of(t, 0, 0)
	for seed := range run.Seeds() {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				rate := startLogging(t, 300).writeWide(25, 400e6, 750, 3*time.Millisecond)
				t.Logf("%.0f MB/s", rate)
				if rate < leastRate {
					t.Errorf("want %d MB/s", leastRate)
				}
			})
		})
	}
	run.Report(t, "loads")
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
