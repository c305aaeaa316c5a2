package engine

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// TestElect: partitions go to whom they are to be led by, and an answer tells that it is so. Who cannot
// take over does not.
func TestElect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.open(Spec{Replicas: on(1, 2, 3)})
		elect := func(from, to kafkaproto.NodeID) error {
			return f.brokers[from-1].engine.Elect(context.Background(), []Election{{Partition: partitionID(1), To: to}})[0]
		}
		mustCommit(t, f.leader(), "a")
		for _, to := range []kafkaproto.NodeID{2, 3, 1} {
			from := f.leader().Leadership().Leader
			if err := elect(from, to); err != nil {
				t.Errorf("from %d to %d: %v", from, to, err)
			}
			if lead := f.at(from).Leadership(); lead.Leader != to {
				t.Errorf("from %d to %d: %+v", from, to, lead)
			}
			mustCommit(t, f.leader(), fmt.Sprint("by ", to))
		}
		if err := elect(2, 3); !errors.Is(err, kerr.NotLeaderForPartition) {
			t.Errorf("asked of who does not lead: %v", err)
		}
		if err := elect(1, 7); !errors.Is(err, kerr.PreferredLeaderNotAvailable) {
			t.Errorf("to a broker without a replica: %v", err)
		}
		f.isolate(3, true)
		began := time.Now()
		if err := elect(1, 3); !errors.Is(err, kerr.PreferredLeaderNotAvailable) || time.Since(began) > 2*time.Second {
			t.Errorf("to a broker that is away, after %v: %v", time.Since(began), err)
		}
		mustCommit(t, f.leader(3), "still led")
		f.isolate(3, false)
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		got := f.brokers[0].engine.Elect(ctx, []Election{{Partition: partitionID(1), To: 2}})[0]
		if got != nil && !errors.Is(got, kerr.RequestTimedOut) {
			t.Errorf("without patience: %v", got)
		}
	})
}

// A request overrides the wait after a slow disk, which has no time limit.
func TestElectBrokerThatWasSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.open(Spec{Replicas: on(1, 2, 3)})
		mustCommit(t, f.leader(2, 3), "a")

		e := f.brokers[0].engine
		e.BrokerSlow(2)
		if err := e.Elect(t.Context(), []Election{{Partition: partitionID(1), To: 2}})[0]; err != nil {
			t.Error(err)
		}
	})
}

// A broker with a full disk would transfer the leadership away again.
func TestElectRejectsFullDisk(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.same(1, 2, 3)
		leader, epoch := f.brokers[0].engine, p.LeaderEpoch()
		elect := func() error { return leader.Elect(t.Context(), []Election{{Partition: partitionID(1), To: 2}})[0] }
		leader.BrokerFull(2, true)
		if err := elect(); !errors.Is(err, kerr.PreferredLeaderNotAvailable) || p.LeaderEpoch() != epoch {
			t.Errorf("with a full disk: %v, epoch %d after %d", err, p.LeaderEpoch(), epoch)
		}
		leader.BrokerFull(2, false)
		if err := elect(); err != nil {
			t.Errorf("with free space: %v", err)
		}
	})
}
