package operations

import (
	"context"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// TestRedundancyReturnsUnderLoad writes far more than the throttles pass, while one of two replicas first returns from a
// restart and then is rebuilt on an empty disk.
func TestRedundancyReturnsUnderLoad(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.placeTopic("t", "1,2")
		s.Sluice("config set broker leader.replication.throttled.rate=1000 follower.replication.throttled.rate=1000")
		producer := s.Connect(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		write := func(ctx context.Context) error {
			return producer.ProduceSync(ctx, kgo.StringRecord(strings.Repeat("x", 10_000))).FirstErr()
		}
		ctx, stop := context.WithCancel(t.Context())
		var load sync.WaitGroup
		defer load.Wait()
		defer producer.Close()
		defer stop()
		load.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
				if err := write(ctx); err != nil && ctx.Err() == nil {
					t.Error(err)
				}
			}
		})
		for _, emptyDisk := range []bool{false, true} {
			s.Stop(2)
			for range 20 {
				s.Must(write(ctx))
			}
			if emptyDisk {
				s.Must(os.RemoveAll(s.Path(2)))
			}
			s.Start(2)
			s.Healthy()
		}
	})
}
