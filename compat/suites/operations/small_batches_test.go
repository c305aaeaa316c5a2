package operations

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// flood writes 12 MB to t as fast as the client can.
func (s *rig) flood(clientID string, batchBytes int32) {
	client := s.Connect(kgo.ClientID(clientID), kgo.ProducerBatchMaxBytes(batchBytes), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()

	records := make([]*kgo.Record, 12000)
	for i := range records {
		records[i] = &kgo.Record{Topic: "t", Value: make([]byte, 1000)}
	}
	s.Must(client.ProduceSync(s.T.Context(), records...).FirstErr())
}

func TestLatencyNamesSmallBatches(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := slowSite(t, "1,2,3", "min.insync.replicas=2", time.Millisecond, time.Millisecond, time.Millisecond)
		notes := func() string { return s.Try("cluster latency").Stderr }

		s.Sluice("quota set client-id=limited producer_byte_rate=200000")
		s.flood("limited", 16<<10)
		s.flood("large", 256<<10)
		if got := notes(); got != "" {
			t.Errorf("larger batches would help neither client: %s", got)
		}

		s.flood("<b>small", 16<<10)
		if got := notes(); !strings.Contains(got, `client "<b>small" of User:ANONYMOUS`) || strings.Count(got, "raise its batch.size") != 1 {
			t.Errorf("got %q", got)
		}
		s.Responds(s.Brokers[1].HTTP(), "/brokers", http.StatusOK, "&lt;b&gt;small")

		time.Sleep(40 * time.Second)
		if got := notes(); got != "" {
			t.Errorf("the note outlasts the load: %s", got)
		}
	})
}
