package transport

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
)

func TestIncarnationsHaveNoOrder(t *testing.T) {
	two := startNode(t, 2, &recorder{}, nil)
	for _, step := range []struct {
		incarnation uint64
		want        error
	}{{9, nil}, {9, nil}, {1, nil}, {9, refusedStale}, {5, nil}, {1, refusedStale}} {
		p := party{cluster: "c", node: 1, incarnation: step.incarnation, secret: testSecret}
		if err := knock(t, two, p, roleControl); !errors.Is(err, step.want) {
			t.Fatalf("incarnation %d: got %v, want %v", step.incarnation, err, step.want)
		}
	}
	// The process at the node's address is the node, even if another has spoken for it since.
	a := &recorder{}
	one := startNode(t, 1, a, nil)
	two.SetPeers(map[kafkaproto.NodeID]Peer{1: {Addr: one.Addr().String()}})
	one.SetPeers(map[kafkaproto.NodeID]Peer{2: {Addr: two.Addr().String()}})
	eventually(t, "node 1 is admitted", func() bool { _, err := one.Call(t.Context(), 2, 1, nil); return err == nil })
}

func TestHungProcessGivesWayToItsSuccessor(t *testing.T) {
	old := startNode(t, 1, &recorder{}, nil)
	successor := startNode(t, 1, &recorder{}, func(o *Options) { o.Incarnation = 2 })

	var hung atomic.Bool
	var named atomic.Pointer[TCP] // where the name of node 1 leads
	named.Store(old)

	seen := &recorder{}
	two := startNode(t, 2, seen, func(o *Options) {
		o.Hung = func(kafkaproto.NodeID, uint64) bool { return hung.Load() }
		o.dial = func(ctx context.Context, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", named.Load().Addr().String())
		}
	})
	two.SetPeers(map[kafkaproto.NodeID]Peer{1: {Addr: old.Addr().String()}})
	eventually(t, "the old process is up", func() bool { return seen.events() == "up 1.1" })

	named.Store(successor)
	claim := func(incarnation uint64) error {
		return knock(t, two, party{cluster: "c", node: 1, incarnation: incarnation, secret: testSecret}, roleControl)
	}
	if err := claim(2); !errors.Is(err, refusedTwin) || seen.events() != "up 1.1" {
		t.Fatalf("beside a running process: got %v and the events %q", err, seen.events())
	}

	hung.Store(true)
	successor.SetPeers(map[kafkaproto.NodeID]Peer{2: {Addr: two.Addr().String()}})
	eventually(t, "the successor is up", func() bool { return seen.events() == "up 1.1, down 1, up 1.2" })
	eventually(t, "the successor is admitted", func() bool { _, err := successor.Call(t.Context(), 2, 1, nil); return err == nil })

	hung.Store(false)
	if err := claim(1); !errors.Is(err, refusedTwin) {
		t.Errorf("the old process after its pause: got %v, want %v", err, refusedTwin)
	}
}
