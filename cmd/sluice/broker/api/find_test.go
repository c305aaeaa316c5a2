package api

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	records "github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/replica/liveness"
)

func TestLookupWaitsForSlowLeaderThatIsAlive(t *testing.T) {
	const within = 2 * time.Second
	for _, c := range []struct {
		responds, took time.Duration
		down           bool
		skipped        string
	}{
		{responds: 8 * time.Second, took: 8 * time.Second},
		{responds: time.Hour, took: within + findTransfer, skipped: "the request to broker 8, which leads t-0, failed or timed out"},
		{responds: time.Hour, took: within + time.Second, down: true, skipped: "t-0 has no leader"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, rigOptions{quiet: true})
			peers := r.withOthers()
			id := kafkaproto.PartitionID{Topic: r.place("t", []kafkaproto.NodeID{8}).ID}
			if err := r.broker.Engine.Delete(id); err != nil {
				t.Fatal(err)
			}
			r.broker.PublishTopics(r.broker.Controller.Image())
			peers.leaders[id] = liveness.Leader{Node: 8, Term: 5, Live: true}
			peers.stream = func(ctx context.Context, node kafkaproto.NodeID) (io.ReadCloser, error) {
				if peers.setDown(node, c.down); c.down {
					delete(peers.leaders, id)
				}
				select {
				case <-ctx.Done():
					return nil, ctx.Err()
				case <-time.After(c.responds):
				}
				resp := records.Response{Answer: &records.Answer{Partitions: []records.Partition{{Broker: node}}}}
				return io.NopCloser(bytes.NewReader(resp.AppendTo(nil))), nil
			}
			began := time.Now()
			answer, err := r.broker.Find(t.Context(), records.Query{Topic: "t", Value: []byte("k")}, within)
			if err != nil {
				t.Fatal(err)
			}
			took, skipped := time.Since(began), answer.Skipped()
			if took != c.took || answer.Complete != (c.skipped == "") || skipped != nil && !strings.HasSuffix(skipped.Error(), c.skipped) {
				t.Errorf("%+v: took %v and skipped %v", c, took, skipped)
			}
		})
	}
}
