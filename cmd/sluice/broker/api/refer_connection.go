package api

import (
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api/internal/referral"
	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/kafkaproto"
)

// referredConn is the state of one connection to a broker that may have to refer its client.
type referredConn struct {
	judgeAt        atomic.Int64 // the steady time from which a fetch judges its followers again
	carriesRecords atomic.Bool  // The client has sent Produce, Fetch or ShareFetch.
	misledUntil    atomic.Int64 // the steady time until which another write to a follower counts as a retry
	kept           atomic.Bool  // The client inspects this broker, or would lose writes with acks=0.
	greeted        atomic.Bool  // The client has sent ApiVersions. KafkaJS does so only on its first connection.
	coordinated    atomic.Bool  // The client has sent FindCoordinator, Heartbeat or OffsetCommit.

	standsFor atomic.Pointer[kafkaproto.NodeID] // the absent broker that the client takes this one for

	mu    sync.Mutex
	state referral.Connection
}

// note records what a request shows about the connection's use.
func (c *referredConn) note(r *Request) {
	switch req := r.Body.(type) {
	case *kmsg.ProduceRequest:
		c.carriesRecords.Store(true)
		if req.Acks == 0 {
			c.kept.Store(true) // A rejected write closes the connection anyway.
		}
	case *kmsg.FetchRequest, *kmsg.ShareFetchRequest:
		c.carriesRecords.Store(true)
	case *kmsg.ApiVersionsRequest:
		c.greeted.Store(true)
	case *kmsg.FindCoordinatorRequest, *kmsg.HeartbeatRequest, *kmsg.OffsetCommitRequest:
		c.coordinated.Store(true)
	case *kmsg.MetadataRequest:
		if calls.Replicas.Has(&req.UnknownTags) {
			c.kept.Store(true)
		}
	}
}

func (c *referredConn) decide(m referral.Metadata) referral.Decision {
	c.mu.Lock()
	defer c.mu.Unlock()
	return m.Decide(&c.state)
}

// referable reports whether the client of this connection can and may be sent to another broker.
func (r *Request) referable() bool {
	if _, inProcess := r.Conn.NetConn().(delegatedConn); inProcess {
		return false // Its client reaches other brokers only through this one.
	}
	return !r.Info().activity.referral.kept.Load() && r.broker.missesActiveBroker()
}

// dismiss closes the connection instead of giving an uncertain response, if that is due.
func (r *Request) dismiss() bool {
	if !r.referable() {
		return false
	}

	c := &r.Info().activity.referral
	c.mu.Lock()
	due := c.state.Dismiss(r.referralClient(), r.broker.Clock.Steady())
	c.mu.Unlock()

	if due {
		r.Close("")
	}
	return due
}

func (r *Request) needsGuess() bool { return r.referralClient().Is(referral.NeedsGuess) }
