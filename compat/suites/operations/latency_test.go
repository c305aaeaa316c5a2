package operations

import (
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

type brokerLatency struct {
	Requests int
	Mean     float64 `json:"mean_ms"`
	P99      float64 `json:"p99_ms"`
	Sync     float64 `json:"sync_ms"`
	Replicas float64 `json:"replicas_ms"`
	Quota    float64 `json:"quota_ms"`
	Other    float64 `json:"other_ms"`
	Disk     float64 `json:"disk_sync_ms"`
}

// slowSite has the topic t, which broker 1 leads. The listed delays are those of the brokers' syncs.
func slowSite(t *testing.T, replicas, setting string, delays ...time.Duration) *rig {
	s := emptySite(t, 3, "sluice.wal.max.bytes=0")
	s.placeTopic("t", replicas, "-c", setting)
	s.leadAll(1, "t")
	s.slowSyncs(delays...)
	return s
}

func (s *rig) slowSyncs(delays ...time.Duration) {
	for i, delay := range delays {
		bubble.SlowSyncs(s.Brokers[i], "t", delay)
	}
}

// writeFor writes to t for longer than the window of the latency, and returns what the brokers then report.
func (s *rig) writeFor(period time.Duration) []brokerLatency {
	s.T.Helper()
	client := s.Connect(kgo.ClientID("writer"), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()

	for end := time.Now().Add(period); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		s.Must(client.ProduceSync(s.T.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 2000)}).FirstErr())
	}
	return site.JSON[[]brokerLatency](s.Site, "cluster latency")
}

func TestLatencyNamesTheCause(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		replicas         string
		minInSync        string
		delays           []time.Duration
		sync, replicated float64
	}{
		"one replica":                 {replicas: "1", minInSync: "1", delays: []time.Duration{53 * ms}, sync: 53},
		"slow followers":              {replicas: "1,2,3", minInSync: "2", delays: []time.Duration{5 * ms, 60 * ms, 90 * ms}, sync: 5, replicated: 55},
		"a follower that is optional": {replicas: "1,2,3", minInSync: "2", delays: []time.Duration{5 * ms, 5 * ms, 90 * ms}, sync: 5},
		"a follower that is required": {replicas: "1,2,3", minInSync: "3", delays: []time.Duration{5 * ms, 10 * ms, 90 * ms}, sync: 5, replicated: 85},
		"a leader that is required":   {replicas: "1,2,3", minInSync: "3", delays: []time.Duration{53 * ms, 5 * ms, 5 * ms}, sync: 53},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				all := slowSite(t, c.replicas, "min.insync.replicas="+c.minInSync, c.delays...).writeFor(35 * time.Second)
				got := all[0]
				deviation := math.Abs(got.Sync-c.sync) + math.Abs(got.Replicas-c.replicated) + got.Quota + got.Other
				if deviation > 3 || math.Abs(got.Mean-c.sync-c.replicated) > 3 || got.P99 < got.Mean {
					t.Errorf("got %+v, want a sync of %v ms and %v ms for replicas", got, c.sync, c.replicated)
				}

				for i, delay := range c.delays {
					if math.Abs(all[i].Disk-float64(delay/ms)) > float64(delay/ms)/10 {
						t.Errorf("broker %d reports %+v for syncs of %v", i+1, all[i], delay)
					}
				}
			})
		})
	}
}

func TestLatencyIncludesAQuota(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := slowSite(t, "1,2,3", "min.insync.replicas=2")
		s.Sluice("quota set client-id=writer producer_byte_rate=1000")

		// Each request uses the quota of two seconds.
		got := s.writeFor(time.Minute)[0]
		if got.Quota < 1400 || got.Quota > 2200 || got.Mean-got.Quota > 3 || got.Sync+got.Replicas+got.Other > 3 || got.P99 != 5000 {
			t.Errorf("got %+v", got)
		}
		if metrics := s.GetAll("/metrics"); strings.Count(metrics, `sluice_produce_wait_seconds_total{part="quota"} 0`+"\n") != 2 {
			t.Errorf("want a wait for the quota on one of three brokers:\n%s", metrics)
		}

		time.Sleep(40 * time.Second)
		s.Expect(0, `(?m)^ *1 +0 +- +- `, "cluster latency")
	})
}

func TestProblemOfASlowDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := slowSite(t, "1,2,3", "min.insync.replicas=2", 0, 0, 53*time.Millisecond)
		s.writeFor(40 * time.Second)
		cleared := s.Problem("disk_slow")
		s.Expect(0, `(?s)^healthy.*warning: the disk of node 3 is slow: a sync takes 53 ms`, "cluster health")
		s.Sluice("cluster wait --healthy")
		for _, b := range s.Brokers {
			s.Responds(b.HTTP(), "/readyz", http.StatusOK, "")
			s.Responds(b.HTTP(), "/api/v1/safe-to-restart", http.StatusOK, "")
			s.Responds(b.HTTP(), "/brokers", http.StatusOK, "53ms")
		}

		s.slowSyncs(0, 0, 0)
		s.writeFor(5 * time.Second)
		if out := s.Sluice("cluster health"); strings.Contains(out, "slow") {
			t.Errorf("the warning outlasts the slow syncs: %s", out)
		}
		cleared()
	})
}
