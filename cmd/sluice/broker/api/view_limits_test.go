package api

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	records "github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

func TestViewFetchWaitsForMemory(t *testing.T) {
	pollRig(t, nil, func(t *testing.T, r *rig) {
		source, c := r.create("orders", 1), r.dial()
		ask[*kmsg.CreateTopicsResponse](c, createRequest("v", -1, -1, "view.source", "orders", "view.filter", "key = 'k'"), 7)
		r.pairs(source, 0, 1, "k", strings.Repeat("v", maxInlined))
		synctest.Wait()
		var held []memory.Reservation
		for next, ok := memory.Requests.TryReserve(maxInlined); ok; next, ok = memory.Requests.TryReserve(maxInlined) {
			held = append(held, next)
		}
		req := fetchOf(asking{topic: r.topic("v")})
		req.MaxWaitMillis = 10_000
		req.SetVersion(12)
		began := time.Now()
		c.send(req)
		time.Sleep(memoryPause * 3 / 2)
		for i := range held {
			held[i].Release()
		}
		if p := flatFetch(c.wantWait("memory", req, began, 2*memoryPause))[0]; len(offsetsIn(t, p.RecordBatches)) != 1 {
			t.Errorf("%d bytes, error %d", len(p.RecordBatches), p.ErrorCode)
		}
		if synctest.Wait(); memory.Requests.Used() != 0 {
			t.Errorf("%d bytes are still reserved", memory.Requests.Used())
		}
	})
}

// A lookup that is past its deadline searches one partition and leaves the others to the next request.
func TestLateLookupPostponesPartitions(t *testing.T) {
	pollRig(t, nil, func(t *testing.T, r *rig) {
		topic := r.create("orders", 3)
		for n, value := range []string{"a", "b", "c"} {
			r.pairs(topic, int32(n), int64(10-n), "k", value)
		}
		synctest.Wait()
		q := records.Query{Topic: "orders", Value: []byte("k")}
		for _, want := range []string{"a", "b", "c"} {
			f, partitions, err := r.broker.findWhat(&q, time.Millisecond)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * findOverrun)
			f.round(t.Context(), partitions)
			a := f.answer()
			if q.Next = a.Next; values(a) != want || a.Complete != (want == "c") {
				t.Fatalf("got %+v, want %s", a, want)
			}
		}
	})
}
