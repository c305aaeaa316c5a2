package api

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/segment"
)

func TestOneFetchServesSeveralRemotePartitions(t *testing.T) {
	withRemoteRig(t, func(t *testing.T, r *remoteRig) {
		r.fill(r.in, 1, 1, 10)
		second, other := r.in.Partitions[1].Log(), new(remotetest.Storage)
		if err := second.Roll(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // for sealing
		if err := other.Offload(second.Sources()); err != nil {
			t.Fatal(err)
		}
		r.offload()
		c, req := r.dial(), waitingFetch(asking{topic: r.in}, asking{topic: r.in, partition: 1})
		req.MaxWaitMillis = 0
		for step := range 3 { // the manifest, the table and the chunk
			ask[*kmsg.FetchResponse](c, req, 17)
			if r.storage.Loading() != 1 || other.Loading() != 1 {
				t.Fatalf("step %d: the partitions have %d and %d downloads", step, r.storage.Loading(), other.Loading())
			}
			r.storage.Finish(nil)
			other.Finish(nil)
		}
		for _, p := range flatFetch(ask[*kmsg.FetchResponse](c, req, 17)) {
			if p.ErrorCode != 0 || len(p.RecordBatches) == 0 {
				t.Errorf("%+v", p)
			}
		}
	})
}

func TestRemoteDownloadOutlivesTheFetchesThatWaitForIt(t *testing.T) {
	withRemoteRig(t, func(t *testing.T, r *remoteRig) {
		r.offload()
		c, req := r.dial(), waitingFetch(asking{topic: r.in})
		req.MaxWaitMillis = 100
		for range 3 {
			for range 10 {
				if p := flatFetch(ask[*kmsg.FetchResponse](c, req, 17))[0]; p.ErrorCode != 0 || len(p.RecordBatches) > 0 || r.storage.Loading() != 1 {
					t.Fatalf("%+v, with %d downloads", p, r.storage.Loading())
				}
			}
			r.storage.Finish(nil)
		}
		if p := flatFetch(ask[*kmsg.FetchResponse](c, req, 17))[0]; len(p.RecordBatches) == 0 {
			t.Errorf("%+v", p)
		}
	})
}

func TestMetricsStartNoRemoteDownload(t *testing.T) {
	withRemoteRig(t, func(t *testing.T, r *remoteRig) {
		req := createRequest("none", -1, -1, "view.source", "in", "view.filter", "header('region') = 'nowhere'")
		wantCode(t, "create a view", ask[*kmsg.CreateTopicsResponse](r.dial(), req, 7).Topics[0].ErrorCode, nil)
		r.offload()
		budget := r.broker.Views.LocalBudget()
		defer budget.Done()
		_, known, _ := r.broker.ViewEnd(r.topic("none").ID, 0, budget)
		ts, remote := r.in.Partitions[0].Log().RemoteTimestamp(0)
		if synctest.Wait(); known || !remote || ts != r.epochMs || r.storage.Loading() != 0 {
			t.Errorf("the view's end is known: %v; the timestamp is %d; %d downloads", known, ts, r.storage.Loading())
		}
	})
}

// Dynamic settings: remote.list.offsets.request.timeout.ms.
func TestRemoteListOffsetsTimeoutIsDynamic(t *testing.T) {
	withRemoteRig(t, func(t *testing.T, r *remoteRig) {
		c := r.dial()
		change := alteration{"remote.list.offsets.request.timeout.ms", opSet, "1234"}
		wantCode(t, "alter", c.incrementally(1, false, kmsg.ConfigResourceTypeBroker, "", change).ErrorCode, nil)
		r.offload()
		began := time.Now()
		wantCode(t, "ListOffsets", c.listOne(9, listRequest(r.in, 0, r.epochMs)).ErrorCode, kerr.RequestTimedOut)
		if took := time.Since(began); took != 1234*time.Millisecond {
			t.Errorf("it took %v", took)
		}
	})
}

func TestListOffsetsOfAViewReportsAHungStore(t *testing.T) {
	withRemoteRig(t, func(t *testing.T, r *remoteRig) {
		req := createRequest("none", -1, -1, "view.source", "in", "view.filter", "header('region') = 'nowhere'")
		wantCode(t, "create a view", ask[*kmsg.CreateTopicsResponse](r.dial(), req, 7).Topics[0].ErrorCode, nil)
		r.offload()
		c, none := r.dial(), r.topic("none")
		for _, timestamp := range []int64{listLatest, listMaxTimestamp, r.epochMs} {
			began := time.Now()
			wantCode(t, "during the download", c.listOne(9, listRequest(none, 0, timestamp)).ErrorCode, kerr.RequestTimedOut)
			if took := time.Since(began); took != viewPatience {
				t.Errorf("timestamp %d: it took %v", timestamp, took)
			}
		}
		var err error
		r.run(errors.New("the store has stalled"), func() { _, err = r.list(none, listLatest)() })
		if !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("after the download has failed: %v", err)
		}
	})
}

func TestFetchesBackOffWhileTheStoreFails(t *testing.T) {
	for _, name := range []string{"Fetch", "view Fetch", "ShareFetch", "ShareFetch by duration"} {
		t.Run(name, func(t *testing.T) {
			withRemoteRig(t, func(t *testing.T, r *remoteRig) {
				r.offload()
				read := remoteReaders[name](r)
				r.run(errors.New("access denied"), func() { _, _ = read() })
				for range 3 {
					began := time.Now()
					if _, err := read(); !errors.Is(err, kerr.KafkaStorageError) || time.Since(began) != segment.UnavailableBackoff {
						t.Fatalf("after %v: %v", time.Since(began), err)
					}
				}
				r.fill(r.in, 1, 1, 10)
				c, began := r.dial(), time.Now()
				both := flatFetch(ask[*kmsg.FetchResponse](c, waitingFetch(asking{topic: r.in}, asking{topic: r.in, partition: 1}), 17))
				if both[0].ErrorCode != kerr.KafkaStorageError.Code || len(both[1].RecordBatches) == 0 || time.Since(began) != 0 {
					t.Errorf("a failing and a local partition, after %v: %+v", time.Since(began), both)
				}
			})
		})
	}
}
