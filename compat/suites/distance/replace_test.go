//go:build synctests

package distance

import (
	"os"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// TestReplacementRoundTrips checks that an emptied broker does not spend a round trip on each of its replicas.
func TestReplacementRoundTrips(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMeter(t, 150*time.Millisecond)
		m.Sluice("topic create t -p 150 -r 3")
		m.Healthy()

		m.Stop(3)
		m.Must(os.RemoveAll(m.Brokers[2].DataDir()))
		m.within(130, "replace a broker with 150 partitions", func() error {
			m.Start(3)
			m.Healthy()
			return nil
		})
	})
}
