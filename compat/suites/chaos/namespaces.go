package chaos

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/netns"
)

// namespaces is a network in which each broker has a network namespace.
type namespaces struct {
	*netns.Network
	peerMoves []int // changes of the peer address, by broker
}

func newNamespaces(t testing.TB, n int) (*namespaces, error) {
	spaces, err := netns.New(t, n)
	return &namespaces{Network: spaces, peerMoves: make([]int, n+1)}, err
}

func (s *namespaces) site(n int) site {
	client := s.Address(n, 9092)
	peer := s.Address(n, 9093+s.peerMoves[n])
	return site{within: s.Within(n), client: client, toClient: client, peer: peer, toPeer: peer}
}

func (s *namespaces) cut(from, to int)  { s.Cut(from, to) }
func (s *namespaces) heal(from, to int) { s.Heal(from, to) }
