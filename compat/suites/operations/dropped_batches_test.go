package operations

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/broker/forward"
	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestDroppedBatchesAreListed moves a leader away from two producers, of which only the one with acks=all retries.
// The former leader forwards the other's batches, but only for a time.
func TestDroppedBatchesAreListed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3)
		s.placeTopic("clicks", "1")
		shop := s.Connect(kgo.ClientID("shop"), kgo.MetadataMaxAge(time.Hour), kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
		careful := s.Connect(kgo.ClientID("careful"))
		produce := func() {
			for _, c := range []*kgo.Client{shop, careful} {
				s.Must(c.ProduceSync(t.Context(), &kgo.Record{Topic: "clicks"}).FirstErr())
			}
		}
		produce()
		s.Sluice("partition move clicks/0 --to 2 --wait")
		produce()
		s.Await("^(\\d+\n){100}\n{4}$", "consume -e clicks")
		s.Expect(0, "no recent decisions", "cluster clients batch_dropped")

		time.Sleep(forward.Window)
		produce()
		s.Await(`(?s)batch dropped.*shop@.*Produce Topic:clicks.*acks=0.*set acks=all`, "cluster clients shop")
		type decision struct {
			ClientID       string `json:"client_id"`
			Resource, Code string
			Count          int
		}
		got := site.JSON[[]decision](s.Site, "cluster clients batch_dropped")
		want := decision{ClientID: "shop", Resource: "Topic:clicks", Code: "NOT_LEADER_FOR_PARTITION", Count: 1}
		if !slices.Equal(got, []decision{want}) {
			t.Errorf("the list has %+v, want %+v", got, want)
		}
		s.NoProblems()
	})
}
