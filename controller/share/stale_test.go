package share

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
)

// twinSessions gives a member two brokers. Only the disturbed one also gets requests with a wrong session epoch.
type twinSessions struct {
	quiet, disturbed sessions
	now              int64
	epoch            int32 // of the member's next request
}

func (w *twinSessions) draw(t *rapid.T, epoch int32) sessionRequest {
	r := sessionRequest{
		conn: rapid.Uint64Range(1, 2).Draw(t, "connection"), now: w.now, epoch: epoch,
		exists: func(kafkaproto.PartitionID) bool { return true },
	}
	if epoch == openEpoch || rapid.Bool().Draw(t, "fetch") {
		r.fetch = &exchange{}
		r.added = []kafkaproto.PartitionID{{Partition: rapid.Int32Range(0, 3).Draw(t, "added")}}
		r.forgotten = []kafkaproto.PartitionID{{Partition: rapid.Int32Range(0, 7).Draw(t, "forgotten")}}
	}
	return r
}

func (w *twinSessions) same(t *rapid.T, outcome func(*sessions) string) {
	if got, want := outcome(&w.disturbed), outcome(&w.quiet); got != want {
		t.Fatalf("got %s; without stale requests %s", got, want)
	}
}

func (w *twinSessions) request(t *rapid.T) {
	r := w.draw(t, rapid.SampledFrom([]int32{w.epoch, w.epoch, w.epoch, w.epoch, openEpoch, closeEpoch}).Draw(t, "epoch"))
	w.same(t, func(ss *sessions) string {
		step, err := ss.step(r, 1)
		if w.epoch = r.epoch + 1; err != nil {
			w.epoch = openEpoch
		}
		return fmt.Sprintf("%v %v %d %p %t %v", step.before, step.after, step.fetches, step.superseded, step.reconnected, err)
	})
}

func (w *twinSessions) disconnect(t *rapid.T) {
	conn, holds := rapid.Uint64Range(1, 2).Draw(t, "connection"), rapid.Bool().Draw(t, "holds locks")
	w.same(t, func(ss *sessions) string {
		ended := ss.disconnect(conn, w.now, func(string) bool { return true })
		ss.sweep(func(sessionKey) bool { return holds })
		return fmt.Sprint(len(ended), len(ended) > 0 && ended[0].detached, len(ss.byKey))
	})
}

func (w *twinSessions) stale(t *rapid.T) {
	r := w.draw(t, rapid.Int32Range(1, w.epoch+2).Draw(t, "epoch"))
	if r.epoch == w.epoch {
		return
	}
	if _, err := w.disturbed.step(r, 1); err == nil {
		t.Fatalf("epoch %d was accepted instead of %d", r.epoch, w.epoch)
	}
}

func TestStaleRequestsChangeNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := &twinSessions{}
		t.Repeat(map[string]func(*rapid.T){
			"request": w.request, "disconnect": w.disconnect, "stale": w.stale,
			"wait": func(t *rapid.T) { w.now += rapid.SampledFrom([]int64{quietMs / 2, quietMs}).Draw(t, "ms") },
		})
	})
}
