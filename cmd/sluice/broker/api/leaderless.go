package api

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// A change of a partition's leader takes some ten milliseconds. A client that is told in the midst of it that
// there is no leader asks again when it likes: franz-go after five seconds. So the answer waits for the new
// leader, as long as there may be one soon.
const (
	// electionLook lies between two looks for a leader.
	electionLook = 10 * time.Millisecond
	// electionPatience is how long a request for one partition waits for its leader: clients may give up after a
	// second, and lose more time by that than by another question.
	electionPatience = 400 * time.Millisecond
	// electionWithin is how long a partition without a leader is taken for one that gets one soon.
	electionWithin = time.Second
	// electionOver: who has not been asked for that long without a leader may be in another election.
	electionOver = 10 * time.Second
	// sameEpochWithin replaces electionWithin after such a gap if no later leader was seen. The partition has then most
	// likely had none since, and a monitor would wait in vain at each request.
	sameEpochWithin = 150 * time.Millisecond
	// leaderlessKept is how long a partition is remembered after the last request for it.
	leaderlessKept = 10 * time.Minute
)

// electionRoundTrips is what distance adds to a change of leader: the pre-vote, the vote and the first commit.
const electionRoundTrips = 3

// maxStopWait bounds what a backlog adds to a wait, which must stay below leastProduceWait.
const maxStopWait = 3500 * time.Millisecond

// atDistance extends a wait for an election between near brokers by the measured round trips. During a broker's shutdown it
// also adds as many syncs, because a client with few retries would otherwise give up on a busy cluster.
func (b *Broker) atDistance(wait time.Duration) time.Duration {
	if b.Peers == nil {
		return wait
	}
	return wait + electionRoundTrips*b.Engine.LongestRoundTrip() + min(electionRoundTrips*b.Engine.StopDelay(), maxStopWait)
}

// leaderless notes since when partitions are seen without a leader.
type leaderless struct {
	used atomic.Bool // seen has entries. Metadata forgets each partition that has a leader, mostly without the lock.
	mu   sync.Mutex
	seen map[kafkaproto.PartitionID]seenSince
	tidy time.Time // when those that are over were last taken out
}

type seenSince struct {
	since, last time.Time
	epoch       kafkaproto.LeaderEpoch // of the last leader that was known
	resumed     bool                   // It was seen in this epoch before a gap in the requests.
}

// young takes note of a partition without a leader, and tells whether it may have one soon. epoch is that of
// the last leader known: behind a later one it is another election, however soon after the one before, as when
// brokers are restarted one after the other.
func (e *leaderless) young(now time.Time, id kafkaproto.PartitionID, epoch kafkaproto.LeaderEpoch, within time.Duration) bool {
	return now.Sub(e.note(now, id, epoch).since) < within
}

// electing is young for a request that waits for the election, and is patient only once in an epoch.
func (e *leaderless) electing(now time.Time, id kafkaproto.PartitionID, epoch kafkaproto.LeaderEpoch, within time.Duration) bool {
	x := e.note(now, id, epoch)
	if x.resumed {
		within -= electionWithin - sameEpochWithin
	}
	return now.Sub(x.since) < within
}

func (e *leaderless) note(now time.Time, id kafkaproto.PartitionID, epoch kafkaproto.LeaderEpoch) seenSince {
	e.mu.Lock()
	defer e.mu.Unlock()
	x, ok := e.seen[id]
	if !ok || now.Sub(x.last) > electionOver {
		x.since = now
		x.resumed = ok && epoch <= x.epoch && now.Sub(x.last) <= leaderlessKept
		if now.Sub(e.tidy) > electionOver { // there may be thousands at once
			e.tidy = now
			maps.DeleteFunc(e.seen, func(_ kafkaproto.PartitionID, x seenSince) bool { return now.Sub(x.last) > leaderlessKept })
		}
	} else if epoch > x.epoch {
		x.since = now
		x.resumed = false
	}
	x.last, x.epoch = now, max(x.epoch, epoch)
	if e.seen == nil {
		e.seen = make(map[kafkaproto.PartitionID]seenSince)
	}
	e.seen[id] = x
	e.used.Store(true)
	return x
}

// forget makes the next call of young begin a new period.
func (e *leaderless) forget(id kafkaproto.PartitionID) {
	if !e.used.Load() {
		return
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.seen, id)
	e.used.Store(len(e.seen) > 0)
}

// electing tells whether another broker may lead a partition soon, and none is known to do so now. What is led here is
// not noted as leaderless, or the next hand-over would be taken for an election that goes on since then, and who comes
// meanwhile would be sent away without a word where to.
func (b *Broker) electing(id kafkaproto.PartitionID) bool {
	p := b.findLeader(id)
	return p.electing(&brokerStates{b: b})
}

func (p *knownPartition) electing(brokers *brokerStates) bool {
	b := brokers.b
	switch {
	case b.Peers == nil:
		return false
	case p.here.serves:
		return true // who asks was refused here: it is about to be handed over
	case p.led && p.last.Node != b.NodeID:
		return false
	case p.last.Live && brokers.of(p.last.Node).doubted:
		return true // An election would begin only when it is down.
	}
	return b.leaderless.electing(b.Clock.Now(), p.id, p.last.Term, b.atDistance(electionWithin))
}
