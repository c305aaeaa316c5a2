package node

import (
	"errors"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/transport"
)

// acceptors are the peers that have accepted a connection of this process at some time.
type acceptors struct{ nodes sync.Map }

func (a *acceptors) add(n kafkaproto.NodeID) { a.nodes.Store(n, struct{}{}) }

// hasSwitched reports whether a peer that once accepted this process now rejects it for another one. A peer that has never
// accepted it may still be connected to its hung predecessor.
func (a *acceptors) hasSwitched(n kafkaproto.NodeID, err error) bool {
	_, accepted := a.nodes.Load(n)
	return accepted && errors.Is(err, transport.ErrTwin)
}
