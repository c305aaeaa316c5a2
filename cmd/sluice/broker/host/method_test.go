package host

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// TestHandlerLivesWithItsFeature runs on a single-node broker.
func TestHandlerLivesWithItsFeature(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sleep := Method[time.Duration, struct{}]{ID: 1, Request: Binary[time.Duration](), Response: JSON[struct{}](), Timeout: time.Minute}
		peers := NewPeers(&Network{Self: 1, Clock: clock.System}, nil)
		expect := func(to kafkaproto.NodeID, d time.Duration, want error) {
			t.Helper()
			if _, err := sleep.Call(t.Context(), peers, to, d); !errors.Is(err, want) {
				t.Errorf("a sleep of %v on broker %d: %v, want %v", d, to, err, want)
			}
		}
		expect(1, 0, ErrNotRunning)
		var parts Parts
		parts.Start(Env{Clock: clock.System, Peers: peers}, AfterCoordinators, Feature{Start: func(env *Env) Part {
			sleep.Handle(env.Peers, func(ctx context.Context, _ kafkaproto.NodeID, d time.Duration) (struct{}, error) {
				return struct{}{}, task.Sleep(ctx, env.Clock, d)
			})
			return Quiet{}
		}})
		expect(1, time.Second, nil)
		expect(1, time.Hour, context.DeadlineExceeded)
		expect(2, 0, errPeerDown)
		if _, err := peers.ServeCall(t.Context(), -1, sleep.ID, make([]byte, 8)); !errors.Is(err, ErrNotRunning) {
			t.Errorf("a request from outside the cluster: %v", err)
		}
		time.AfterFunc(time.Second, func() { parts.Close(func(string) {}) })
		expect(1, time.Hour, context.Canceled)
		expect(1, 0, ErrNotRunning)
	})
}

func TestPartsCloseOnceInReverse(t *testing.T) {
	quiet := func(*Env) Part { return Quiet{} }
	rows := []Feature{{Name: "c", Start: quiet}, {Name: "b", Phase: BeforePartitions, Start: quiet}, {Start: func(*Env) Part { return nil }}}
	var parts Parts
	parts.Add("a", Quiet{})
	for _, phase := range []Phase{BeforePartitions, AfterCoordinators} {
		parts.Start(Env{Peers: NewPeers(nil, nil)}, phase, rows...)
	}
	closed := ""
	for range 2 {
		parts.Close(func(name string) { closed += name })
	}
	if closed != "cba" {
		t.Errorf("closed %q", closed)
	}
}
