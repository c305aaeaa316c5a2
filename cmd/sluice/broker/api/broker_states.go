package api

import (
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// brokerStates reads the state of each broker once for a request. Each read takes a lock that heartbeats need.
type brokerStates struct {
	b     *Broker
	known []brokerState
}

// brokerState is what this broker knows about one broker.
type brokerState struct {
	node    kafkaproto.NodeID
	doubted bool // see peerLinks
	heard   bool // see Broker.hears
	up      bool // see Broker.up
	fenced  bool // or not registered
}

func (s *brokerStates) of(node kafkaproto.NodeID) *brokerState {
	for i := range s.known {
		if s.known[i].node == node {
			return &s.known[i]
		}
	}
	return s.read(node)
}

// read asks for the doubt first. A doubted broker that goes down meanwhile is then doubted or unheard, and never healthy.
func (s *brokerStates) read(node kafkaproto.NodeID) *brokerState {
	state := brokerState{node: node}
	if s.b.Peers != nil && node != s.b.NodeID {
		state.doubted = s.b.Peers.Doubted(node)
	}
	state.heard = s.b.hears(node)
	state.up = state.heard || s.b.up(node)

	registered := s.b.Controller.Image().Node(node)
	state.fenced = registered == nil || registered.Fenced

	s.known = append(s.known, state)
	return &s.known[len(s.known)-1]
}

// offline reports whether clients cannot use a broker's replica of a partition.
func (s *brokerStates) offline(node kafkaproto.NodeID, here condition) bool {
	if node == s.b.NodeID {
		return !here.usable && !here.queued
	}
	return !s.of(node).up
}

// isListed reports whether clients see a replica, as in meta.Partition.Nodes.
func isListed(r *meta.Replica) bool { return r.State != meta.ReplicaCancelled }
