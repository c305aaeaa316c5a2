package transport

import (
	"errors"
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
