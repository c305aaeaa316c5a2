package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/server"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// loadAuthentication runs before the data directory is opened, so that a bad setting changes nothing.
func (n *Node) loadAuthentication(ctx context.Context) (err error) {
	n.authn, err = authn.Load(ctx, authn.Options{
		Static: n.o.Static, Clock: clock.System, Network: n.o.Machine.Network, Logger: n.o.Logger.With("component", "authentication"),
		Image: func() *meta.Image { return n.controller.Image() },
	})
	return err
}

// bootstrapUsers stores the credentials of sluice.bootstrap.scram. It runs before the client listeners open.
func (n *Node) bootstrapUsers(ctx context.Context) error {
	command := meta.BootstrapScramCredentials{Credentials: n.authn.BootstrapCredentials()}
	if len(command.Credentials) == 0 {
		return nil
	}
	for n.controller.Image().ScramSeed() == nil {
		result, err := quorum.Call[meta.ScramCredentialsAltered](n.controller, command)
		switch {
		case len(result.Users) > 0:
			n.o.Logger.Info("stored the credentials of sluice.bootstrap.scram", "count", len(result.Users))
			return nil
		case ctx.Err() != nil || err != nil && !kerr.IsRetriable(err) || n.controller.Err() != nil:
			return fmt.Errorf("sluice.bootstrap.scram (--add-scram): %w", errors.Join(err, ctx.Err()))
		case err != nil:
			n.o.Logger.Warn("failed to store the credentials of sluice.bootstrap.scram; retrying", "error", err)
			task.Pause(clock.System, time.Second, ctx.Done())
		}
	}
	n.o.Logger.Info("sluice.bootstrap.scram has no effect: the cluster's first SCRAM users were already stored")
	return nil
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
