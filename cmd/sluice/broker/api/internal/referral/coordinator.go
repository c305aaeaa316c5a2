package referral

import (
	"net/netip"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// These follow the clients' backoff, which is up to 5 s, and not the distance.
const (
	// searchPause is the silence after which a client is taken to have found its coordinator.
	searchPause = 8 * time.Second
	// searchTurn is how long a client must keep asking before it gets another guess. A rebalance takes less.
	searchTurn = 9 * time.Second
)

// maxSearches bounds the searches that a broker remembers.
const maxSearches = 10_000

// Searches infers from repeated requests that a presumed coordinator was the wrong one.
type Searches struct {
	all map[searchKey]search
}

// Searcher identifies a client that looks for a coordinator.
type Searcher struct {
	Address netip.Addr
	KeyHash uint64
}

type searchKey struct {
	Searcher
	epoch kafkaproto.LeaderEpoch // of the last known coordinator; a later isolation begins with the best guess again
}

type search struct {
	turnBegan, lastAsked time.Duration
	wrong                int
}

// Guess records a request for a coordinator from whose partition this broker is cut off. It returns one of the listed
// brokers, or NoNode.
func (s *Searches) Guess(who Searcher, p Partition, listed []kafkaproto.NodeID, now time.Duration) kafkaproto.NodeID {
	presumed := p.Presumed(listed)
	if len(presumed) == 0 {
		return NoNode
	}

	wrong := s.wrongGuesses(searchKey{Searcher: who, epoch: p.Last.Term}, now)
	return presumed[wrong%len(presumed)]
}

// wrongGuesses returns how many guesses have failed the client. The last one stays in force, because a member asks again
// at each rebalance.
func (s *Searches) wrongGuesses(who searchKey, now time.Duration) int {
	one, known := s.all[who]
	switch {
	case !known || now-one.lastAsked >= searchPause:
		one.turnBegan = now
	case now-one.turnBegan >= searchTurn:
		one.turnBegan = now
		one.wrong++
	}
	one.lastAsked = now

	if s.all == nil || len(s.all) >= maxSearches {
		s.all = make(map[searchKey]search)
	}
	s.all[who] = one
	return one.wrong
}
