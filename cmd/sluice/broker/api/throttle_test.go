package api

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// withQuota runs a test in simulated time, on a broker with a topic and a default user quota.
func withQuota(t *testing.T, kind quota.Kind, limit float64, test func(*testing.T, *rig, *Topic)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, rigOptions{quiet: true})
		topic := r.create("t", 1)
		r.fill(topic, 0, 100, 5000)
		wantCode(t, "set the quota", r.alterQuotas(quotaEntry("user", nil, kind, limit))[0].ErrorCode, nil)
		test(t, r, topic)
	})
}

func wantRate(t *testing.T, bytes int, since time.Time, want float64) {
	t.Helper()
	if got := float64(bytes) / time.Since(since).Seconds(); math.Abs(got/want-1) > 0.05 {
		t.Errorf("%.0f bytes/s, want %.0f", got, want)
	}
}

// TestRow61ProduceQuota uses a client that ignores throttle_time_ms.
func TestRow61ProduceQuota(t *testing.T) {
	withQuota(t, quota.Produce, 10_000, func(t *testing.T, r *rig, topic *Topic) {
		c, start := r.dial(), time.Now()
		resp := ask[*kmsg.ProduceResponse](c, produceRequest(topic, -1, recordsOf(batch.BuilderOptions{}, 30_000), 0), 9)
		if resp.ThrottleMillis/100 != 20 || time.Since(start) > time.Second {
			t.Errorf("throttle time %d ms, received after %v", resp.ThrottleMillis, time.Since(start))
		}
		for range 50 {
			c.produceOne(topic, -1, recordsOf(batch.BuilderOptions{}, 10_000), 9)
		}
		unacknowledged := produceRequest(topic, 0, recordsOf(batch.BuilderOptions{}, 10_000), 0)
		unacknowledged.Version = 9
		for range 50 {
			c.send(unacknowledged)
		}
		wantRate(t, 1_030_000, start, 10_000)
	})
}

func TestRow61FetchQuota(t *testing.T) {
	withQuota(t, quota.Fetch, 20_000, func(t *testing.T, r *rig, topic *Topic) {
		c, start, fetched := r.dial(), time.Now(), 0
		for range 100 {
			size := len(c.fetchOne(12, asking{topic: topic}).RecordBatches)
			if fetched += size; size == 0 || size > 20_000 {
				t.Fatalf("fetched %d bytes", size)
			}
		}
		wantRate(t, fetched, start, 20_000)
		resp := ask[*kmsg.FetchResponse](r.dial(), fetchOf(asking{topic: topic}), 12)
		if p := flatFetch(resp)[0]; resp.ThrottleMillis == 0 || len(p.RecordBatches) > 0 || p.ErrorCode != 0 {
			t.Errorf("a new connection got %d bytes, error %d, throttle time %d", len(p.RecordBatches), p.ErrorCode, resp.ThrottleMillis)
		}
		if len(c.fetchOne(12, asking{topic: topic}).RecordBatches) == 0 {
			t.Error("the new connection starves the one that waited")
		}
	})
}

func TestParkedFetchUsesNoRequestTime(t *testing.T) {
	withQuota(t, quota.RequestTime, 0.001, func(t *testing.T, r *rig, _ *Topic) {
		req, c := fetchOf(asking{topic: r.create("empty", 1)}), r.dial()
		req.MinBytes, req.MaxWaitMillis = 1, 2000
		for range 2 {
			if resp := ask[*kmsg.FetchResponse](c, req, 12); resp.ThrottleMillis != 0 {
				t.Errorf("throttle time %d", resp.ThrottleMillis)
			}
		}
	})
}

func TestRow62MutationQuota(t *testing.T) {
	withQuota(t, quota.Mutations, 1, func(t *testing.T, r *rig, topic *Topic) {
		create := func(name string, partitions int32, version int16, want *kerr.Error, throttledSeconds int32) {
			t.Helper()
			req := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}}}
			resp := ask[*kmsg.CreateTopicsResponse](r.dial(), req, version)
			if wantCode(t, name, resp.Topics[0].ErrorCode, want); (resp.ThrottleMillis+500)/1000 != throttledSeconds {
				t.Errorf("%s: throttle time %d ms, want %d s", name, resp.ThrottleMillis, throttledSeconds)
			}
		}
		create("is refunded", 1000, 7, kerr.InvalidTopicException, 0)
		create("burst", 15, 7, nil, 0)
		create("rejected", 1, 7, kerr.ThrottlingQuotaExceeded, 4)
		create("old-client", 1, 5, nil, 5)
		grow := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 2}}}
		wantCode(t, "grow", ask[*kmsg.CreatePartitionsResponse](r.dial(), grow, 3).Topics[0].ErrorCode, kerr.ThrottlingQuotaExceeded)
		remove := &kmsg.DeleteTopicsRequest{TopicNames: []string{"t"}, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: topic.ID}}}
		for _, version := range []int16{5, 6} {
			wantCode(t, "delete", ask[*kmsg.DeleteTopicsResponse](r.dial(), remove, version).Topics[0].ErrorCode, kerr.ThrottlingQuotaExceeded)
		}
		time.Sleep(5 * time.Second)
		create("rejected", 1, 7, nil, 0)
	})
}
