package api

import (
	"hash/maphash"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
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

// referCoordinator ends a FindCoordinator request if this broker is cut off from its coordinators, and can do better than
// to report them as unavailable. It reports whether it did.
func (b *Broker) referCoordinator(r *Request, home *meta.Topic, keys []string) bool {
	if home == nil || len(home.Partitions) == 0 {
		return false
	}

	cutOff := func(key string) bool { return b.cutOffFrom(coordinatorPartition(home, key)) }
	if !b.isolated() || !slices.ContainsFunc(keys, cutOff) {
		return false
	}
	if !r.needsGuess() {
		return r.dismiss()
	}

	key := keys[0] // These versions have one key.
	id := coordinatorPartition(home, key)
	presumed := b.presumedLeaders(id, b.nodes(r.Conn))
	if len(presumed) == 0 {
		return false
	}

	last, _ := b.knownLeader(id)
	who := searcher{address: r.Conn.RemoteIP(), keyHash: maphash.String(topicNameSeed, key), epoch: last.Term}
	wrong := b.referrals.searches.wrongGuesses(b.Clock.Steady(), who)
	guess := presumed[wrong%len(presumed)]
	resp := kmsg.NewPtrFindCoordinatorResponse()
	resp.NodeID, resp.Host, resp.Port = guess.id, guess.host, guess.port

	// The pause lets the majority elect and load the coordinator, and paces a client whose guess is dead.
	b.Clock.AfterFunc(b.atDistance(electionWithin), func() { r.Respond(resp) })
	return true
}

// coordinatorSearches infers from repeated requests that a presumed coordinator was the wrong one.
type coordinatorSearches struct {
	mu  sync.Mutex
	all map[searcher]coordinatorSearch
}

type searcher struct {
	address netip.Addr
	keyHash uint64
	epoch   kafkaproto.LeaderEpoch // of the last known coordinator; a later isolation begins with the best guess again
}

type coordinatorSearch struct {
	turnBegan, lastAsked time.Duration
	wrong                int
}

// wrongGuesses records a request, and returns how many guesses have failed the client. The last one stays in force, because
// a member asks again at each rebalance.
func (c *coordinatorSearches) wrongGuesses(now time.Duration, who searcher) int {
	c.mu.Lock()
	defer c.mu.Unlock()

	s, known := c.all[who]
	switch {
	case !known || now-s.lastAsked >= searchPause:
		s.turnBegan = now
	case now-s.turnBegan >= searchTurn:
		s.turnBegan = now
		s.wrong++
	}
	s.lastAsked = now

	if c.all == nil || len(c.all) >= maxSearches {
		c.all = make(map[searcher]coordinatorSearch)
	}
	c.all[who] = s
	return s.wrong
}
