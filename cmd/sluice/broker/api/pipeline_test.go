package api

import (
	"io"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// pipelineBytes is the budget of all pipelines in withHeldSyncs.
const pipelineBytes = 16 << 20

// withHeldSyncs runs a test with a topic whose writes stay pending.
func withHeldSyncs(t *testing.T, prepare func(*rig), test func(*testing.T, *rig, *Topic)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, rigOptions{
			quiet: true, config: map[string]string{"sluice.durability": "strict"},
			server: func(o *server.Options) { o.InflightBytes = 4 * pipelineBytes },
		})
		topic := r.create("t", 1)
		prepare(r)

		r.hold()
		defer r.letGo()
		test(t, r, topic)
	})
}

// flood sends the smallest Produce requests until the broker reads no more, and returns how many it has accepted.
func (c *client) flood(topic *Topic) int64 {
	req := produceRequest(topic, -1, recordsOf(batch.BuilderOptions{}, 1), 0)
	req.Version = 9
	raw := kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)
	go func() {
		for {
			if _, err := c.conn.Write(raw); err != nil {
				return
			}
		}
	}()

	synctest.Wait()
	return int64(topic.Partitions[0].LogEnd())
}

func TestPendingProduceRequestsFitTheirCharge(t *testing.T) {
	liveHeap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // It empties the pools.
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}

	withoutAdmission := func(r *rig) { r.broker.Engine.SetAdmissionDelay(0) } // Its first window would be full earlier.
	withHeldSyncs(t, withoutAdmission, func(t *testing.T, r *rig, topic *Topic) {
		before := liveHeap()
		pending := r.dial().flood(topic)
		held := liveHeap() - before

		const ofOneConnection = pipelineBytes * 9 / 16
		t.Logf("%d pending requests hold %d bytes each", pending, held/pending)
		if pending < 3000 || held > ofOneConnection {
			t.Errorf("want at least 3,000 requests in at most %d bytes", ofOneConnection)
		}
	})
}

func TestClientOverItsRequestTimeKeepsTheCount(t *testing.T) {
	overdraw := func(r *rig) {
		wantCode(r.t, "set the quota", r.alterQuotas(quotaEntry("user", nil, quota.RequestTime, 1))[0].ErrorCode, nil)
		account, _ := r.broker.Quotas.Account(clientOf("User:ANONYMOUS", ""))
		account.Charge(quota.RequestTime, 10)
	}

	withHeldSyncs(t, overdraw, func(t *testing.T, r *rig, topic *Topic) {
		if pending := r.dial().flood(topic); pending != 64 {
			t.Errorf("%d requests are pending, want 64", pending)
		}
	})
}

func TestPipelineKeepsTheCountDuringAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, rigOptions{quiet: true, server: func(o *server.Options) { o.InflightBytes = 4 * pipelineBytes }})
		r.withOthers()
		topic, id, others := r.replicated("t")
		c := r.dial()
		c.flood(topic)

		r.broker.lines.mu.Lock()
		waiting := len(r.broker.lines.of[id].all)
		r.broker.lines.mu.Unlock()
		if waiting != 64 {
			t.Errorf("%d batches wait for the election, want 64", waiting)
		}

		others.willing.Store(true)
		r.broker.Engine.Campaign(id, 0)
		synctest.Sleep(electionPatience)

		// The client reads every response, because an unread one can block the connection's reader.
		others.full.Store(true)
		go func() { _, _ = io.Copy(io.Discard, c.conn) }()
		synctest.Wait()

		p := topic.Partitions[0]
		if pending := p.LogEnd() - p.HighWatermark(); pending < 1000 {
			t.Errorf("%d requests are pending after the election, want at least 1,000", pending)
		}
	})
}

func TestOnlyALastingFullPipelineIsReported(t *testing.T) {
	for _, c := range []struct {
		wait, every time.Duration
		want        int // in two minutes
	}{
		{wait: 4 * time.Second, every: 15 * time.Second, want: 0},
		{wait: 100 * time.Millisecond, every: 500 * time.Millisecond, want: 0},
		{wait: 500 * time.Millisecond, every: 600 * time.Millisecond, want: 20},
		{wait: 30 * time.Second, every: time.Minute, want: 2},
	} {
		var waits pipelineWaits
		reports := 0
		for now := c.every; now <= 2*time.Minute; now += c.every {
			if waits.add(c.wait, now) {
				reports++
			}
		}

		if reports != c.want {
			t.Errorf("a wait of %v every %v is reported %d times, want %d", c.wait, c.every, reports, c.want)
		}
	}
}
