package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// Start opens the data directory, recovers it and serves; when it returns clients can connect. A broker with seeds waits
// for its cluster as long as ctx lets it. If it finds that it has lost state, it starts again as a new incarnation.
func Start(ctx context.Context, o Options) (*Node, error) {
	first, relay := o, failureRelay{onFailed: o.OnFailed}
	first.OnFailed = relay.failed
	n, err := startOnce(ctx, first)
	if isStateLost(err) {
		return startOnce(ctx, o)
	}
	relay.release()

	if err != nil && o.Static != nil {
		settings := config.NewResolver(o.Static)
		err = explainBindError(err, settings, settings.Broker().Listeners)
	}
	return n, err
}

func isStateLost(err error) bool {
	var lost *quorum.StateLostError
	return errors.As(err, &lost)
}

// failureRelay withholds a loss of state from Options.OnFailed while Start can still handle it.
type failureRelay struct {
	onFailed func(error)

	mu       sync.Mutex
	released bool
	held     error
}

func (r *failureRelay) failed(err error) {
	r.mu.Lock()
	hold := !r.released && isStateLost(err)
	if hold {
		r.held = err
	}
	r.mu.Unlock()
	if !hold && r.onFailed != nil {
		r.onFailed(err)
	}
}

func (r *failureRelay) release() {
	r.mu.Lock()
	r.released = true
	held := r.held
	r.mu.Unlock()
	if held != nil {
		r.failed(held)
	}
}

// invite calls the brokers that are down, so that one that returns with an empty disk finds this cluster.
func (c *cluster) invite(context.Context) time.Duration {
	c.noteAddresses()

	ctl := c.controller.Load()
	for _, n := range ctl.Image().Nodes() {
		if n.ID == ctl.NodeID() || n.Peer == "" || c.member.Load().Up(n.ID) {
			continue
		}
		c.inviter.Go(func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, 2*quorum.InviteEvery)
			defer cancel()
			_ = ctl.Invite(ctx, n) // it fails as long as the broker is down
		})
	}
	return clock.UntilTick(clock.System.Now(), quorum.InviteEvery)
}
