package txn_test

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/txn/coordinator"
	"github.com/sluicelog/sluice/txn/relay"
)

// electedAfter returns a relay whose own broker wins the election of a shard with one id after a delay. That leader
// needs another 150 ms to become ready.
func electedAfter(t *testing.T, delay time.Duration) *relay.Relay {
	previous := newRemote(t)
	previous.init("x")
	previous.Resign(0)

	began := time.Now()
	election := func() error {
		if time.Since(began) < delay {
			return kerr.CoordinatorNotAvailable
		}
		return nil
	}
	s := coordinator.New(coordinator.Options{
		Clock: clock.System, Logger: slog.New(slog.DiscardHandler), Config: coordinator.Config{IDExpiry: 1e15},
		Partitions: func() int32 { return 1 },
		Leading:    func(int32) bool { return election() == nil },
		Open: func(int32) (coord.Log, error) {
			if time.Since(began) < delay+150*time.Millisecond {
				return nil, kerr.CoordinatorLoadInProgress
			}
			return previous.log, nil
		},
	})
	t.Cleanup(s.Close)

	return relay.New(relay.Options{
		Coordinator: s, Clock: clock.System,
		Find:         func(string) (kafkaproto.NodeID, bool, error) { return -1, true, election() },
		Coordinators: func() ([]kafkaproto.NodeID, error) { return nil, election() },
	})
}

func TestRelayWaitsForAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if all, err := electedAfter(t, time.Second).List(t.Context(), false); err != nil || len(all) != 1 {
			t.Errorf("listed %v (%v), want one id", all, err)
		}
		if _, err := electedAfter(t, time.Second).Describe(t.Context(), "x"); err != nil {
			t.Error(err)
		}

		began := time.Now()
		_, err := electedAfter(t, time.Hour).List(t.Context(), false)
		if took := time.Since(began); !errors.Is(err, kerr.CoordinatorNotAvailable) || took > 3*time.Second {
			t.Errorf("without a leader: got %v after %v", err, took)
		}
	})
}
