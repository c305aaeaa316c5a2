package api

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/ext"
)

const (
	// leastStay is how long an isolated broker responds on a new connection in any case. It bounds the rate at which the
	// clients of a real survivor reconnect. Requests arrive no faster from afar, so it need not follow the distance.
	leastStay = time.Second
	// uncertainResponses is the number of responses after which a client is taken to ask no other broker.
	uncertainResponses = 5
	// insistWithin separates a client that waits for a leader from one that monitors the cluster. It follows the clients'
	// backoff, and not the distance.
	insistWithin = 3 * time.Second
)

// referral is the state of one connection to a broker that may have to refer its client.
type referral struct {
	judgeAt        atomic.Int64 // the steady time from which a fetch judges its followers again
	carriesRecords atomic.Bool  // The client has sent Produce, Fetch or ShareFetch.
	misledUntil    atomic.Int64 // the steady time until which another write to a follower counts as a retry
	kept           atomic.Bool  // The client inspects this broker, or would lose writes with acks=0.

	mu             sync.Mutex
	openedIsolated bool // The client connected although the broker was isolated, so it may know no other.
	responses      int  // with uncertain leaders
	firstAt        time.Duration
	lastAt         time.Duration
}

// note records what a request shows about the connection's use.
func (c *referral) note(r *Request) {
	switch req := r.Body.(type) {
	case *kmsg.ProduceRequest:
		c.carriesRecords.Store(true)
		if req.Acks == 0 {
			c.kept.Store(true) // A rejected write closes the connection anyway.
		}
	case *kmsg.FetchRequest, *kmsg.ShareFetchRequest:
		c.carriesRecords.Store(true)
	case *kmsg.MetadataRequest:
		if ext.Replicas.Has(&req.UnknownTags) {
			c.kept.Store(true)
		}
	}
}

// exhausted counts a request whose response would be uncertain, and reports whether the client should ask elsewhere.
func (c *referral) exhausted(now time.Duration, allowed int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.responses == 0 {
		c.firstAt = now
	}
	c.responses++
	return !c.openedIsolated || (c.responses > allowed && now-c.firstAt >= leastStay)
}

// insists counts an uncertain response on a connection that stays open, and reports whether the client has now asked often
// enough in a row to get a guess. The count then begins again.
func (c *referral) insists(now time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.responses == 0 || now-c.lastAt > insistWithin {
		c.responses = 0
		c.firstAt = now
	}
	c.responses++
	c.lastAt = now

	if c.responses <= uncertainResponses || now-c.firstAt < leastStay {
		return false
	}
	c.responses = 0
	return true
}

// referable reports whether the client of this connection can and may be sent to another broker.
func (r *Request) referable() bool {
	if _, inProcess := r.Conn.NetConn().(delegatedConn); inProcess {
		return false // Its client reaches other brokers only through this one.
	}
	return !r.Info().activity.referral.kept.Load() && r.broker.missesActiveBroker()
}

// dismiss closes the connection instead of giving an uncertain response, if that is due. Every client then keeps what it
// knows, and chooses a broker again.
func (r *Request) dismiss() bool {
	if !r.referable() {
		return false
	}

	c := &r.Info().activity.referral
	allowed := uncertainResponses
	if r.needsGuess() {
		allowed = 1
	}
	if !c.exhausted(r.broker.Clock.Steady(), allowed) {
		return false
	}

	r.Close("")
	return true
}

// needsGuess reports whether the request has a version from before KIP-482. Some clients of those versions fail, or never
// ask another broker, when a leader or coordinator is reported as unavailable.
func (r *Request) needsGuess() bool { return !r.flexible }
