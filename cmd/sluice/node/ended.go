package node

import (
	"errors"
	"sync"
	"syscall"

	"github.com/sluicelog/sluice/kafkaproto"
)

// endedPeers records which peers' processes are known to have ended. Such a peer is dead for clients too.
type endedPeers struct {
	ended sync.Map // of bool, by node id; a peer that has neither connected nor refused is missing
}

func (e *endedPeers) connected(n kafkaproto.NodeID) { e.ended.Store(n, false) }

// failed takes a failed connection. A refusal proves nothing once the peer has fallen silent, because that is how a
// rejecting firewall looks.
func (e *endedPeers) failed(n kafkaproto.NodeID, err error, stillUp bool) {
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return
	}

	if _, seen := e.ended.Load(n); stillUp || !seen {
		e.ended.Store(n, true)
	}
}

func (e *endedPeers) has(n kafkaproto.NodeID) bool {
	ended, _ := e.ended.Load(n)
	return ended == true
}
