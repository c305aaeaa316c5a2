package cli

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestBenchBlamesAQuotaOnlyNextToABatch(t *testing.T) {
	// A step is a batch from broker 1 (p, f) or broker 2 (o), a throttle time from broker 1 (t), or two seconds (.).
	for steps, want := range map[string]bool{"tp": true, "ft": true, "p": false, "t": false, "p.t": false, "t.f": false, "oto": false} {
		synctest.Test(t, func(t *testing.T) {
			var w throttleWatch
			broker := kgo.BrokerMetadata{NodeID: 1}
			for _, step := range steps {
				switch step {
				case 'p':
					w.OnProduceBatchWritten(broker, "t", 0, kgo.ProduceBatchMetrics{})
				case 'f':
					w.OnFetchBatchRead(broker, "t", 0, kgo.FetchBatchMetrics{})
				case 'o':
					w.OnFetchBatchRead(kgo.BrokerMetadata{NodeID: 2}, "t", 1, kgo.FetchBatchMetrics{})
				case 't':
					w.OnBrokerThrottle(broker, 3*time.Second, true)
				default:
					time.Sleep(2 * time.Second)
				}
			}

			if note := w.note(time.Second); w.ever() != want || (note != "") != want {
				t.Errorf("%s: blamed is %v with note %q, want %v", steps, w.ever(), note, want)
			}
		})
	}
}
