package node

import (
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// loadAuthentication runs before the data directory is opened, so that a bad setting changes nothing.
func (n *Node) loadAuthentication(ctx context.Context) (err error) {
	n.authn, err = authn.Load(ctx, authn.Options{
		Static: n.o.Static, Clock: clock.System, Network: n.o.Machine.Network, Logger: n.o.Logger.With("component", "authentication"),
		Image: func() *meta.Image { return n.controller.Image() },
	})
	return err
}

// watchCredentials ends the sessions of a user or delegation token before its deletion is confirmed. A session of the
// console is checked on each request, so it has to be forgotten only before a new image can lift its revocation.
func (n *Node) watchCredentials(s *server.Server) {
	n.controller.Subscribe(func(old, image *meta.Image) {
		if image.ACLs() != old.ACLs() || !image.SharesCredentials(old) {
			n.admin.EndRevokedSessions()
		}
		if image.SharesCredentials(old) {
			return
		}
		n.authn.Observe(image)
		n.broker.EndRevokedSessions(s.OpenConns())
	})
}

// warnOfLockout logs why no client can log in, because no command could then ask the broker.
func (n *Node) warnOfLockout() {
	if reason := n.authn.Lockout(); reason != "" {
		n.o.Logger.Warn(reason)
	}
}
