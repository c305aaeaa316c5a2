package api

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// The likely winner keeps batches with acks=0, but is not elected in time. The producer may have exited by then.
func TestBatchesDroppedAfterAWaitAreListed(t *testing.T) {
	for _, exits := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, rigOptions{quiet: true})
			r.withOthers()
			topic, id, _ := r.replicated("t")

			var log strings.Builder
			r.broker.Log = slog.New(slog.NewTextHandler(&log, nil))
			listed := func() []samples.Decision {
				synctest.Wait()
				return r.broker.decisions.Visible(7, func(acl.Resource) bool { return true })
			}

			const batches = 3
			c := r.dial()
			for range batches {
				req := produceRequest(topic, 0, recordsOf(batch.BuilderOptions{}, 1), 0)
				req.Version = 11
				c.send(req)
			}
			r.inLine(id, batches)
			if exits {
				_ = c.conn.Close()
			}
			if early := listed(); len(early) > 0 {
				t.Fatalf("the list has %+v while the batches wait", early)
			}

			time.Sleep(2 * electionPatience)
			got := listed()
			if len(got) != 1 || got[0].Count != batches {
				t.Fatalf("the list has %+v, want one entry for %d batches", got, batches)
			}
			d := got[0]
			if d.Kind != samples.BatchDropped || d.Resource != "Topic:t" || d.Code != kerr.NotLeaderForPartition.Message {
				t.Errorf("the list has %+v", d)
			}
			if n := strings.Count(log.String(), `level=WARN msg="batch dropped"`); n != 1 {
				t.Errorf("the log has %d warnings, want 1:\n%s", n, &log)
			}
			c.wantClosed("the producer")
		})
	}
}
