package api

import (
	"hash/maphash"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api/internal/referral"
	"github.com/sluicelog/sluice/controller/meta"
)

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
	who := referral.Searcher{Address: r.Conn.RemoteIP(), KeyHash: maphash.String(topicNameSeed, key)}
	facts := b.partitionFacts(coordinatorPartition(home, key))
	brokers := b.nodes(r.Conn)
	listed := idsOf(brokers)

	b.referrals.mu.Lock()
	node := b.referrals.searches.Guess(who, facts, listed, b.Clock.Steady())
	b.referrals.mu.Unlock()
	if node == referral.NoNode {
		return false
	}

	guess := brokers[slices.Index(listed, node)]
	resp := kmsg.NewPtrFindCoordinatorResponse()
	resp.NodeID, resp.Host, resp.Port = guess.id, guess.host, guess.port

	// The pause lets the majority elect and load the coordinator, and paces a client whose guess is dead.
	b.Clock.AfterFunc(b.atDistance(electionWithin), func() { r.Respond(resp) })
	return true
}
