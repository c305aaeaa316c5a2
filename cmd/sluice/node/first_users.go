package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/cmd/sluice/ops/manifest"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// bootstrapUsers stores the credentials of sluice.bootstrap.scram and the users of sluice.apply.file, in one step, unless the
// cluster has ever had a user. So no start undoes a revocation. It runs before the client listeners open.
func (n *Node) bootstrapUsers(ctx context.Context) error {
	credentials, err := n.firstCredentials()
	if err != nil || len(credentials) == 0 {
		return err
	}

	command := meta.BootstrapScramCredentials{Credentials: credentials}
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

func (n *Node) firstCredentials() ([]meta.ScramCredential, error) {
	all := slices.Clone(n.authn.BootstrapCredentials())
	img := n.controller.Image()
	if img.ScramSeed() != nil {
		return all, nil
	}

	declared, err := n.declaredCredentials(all)
	switch {
	case err == nil && len(declared) > 0 && n.wouldLockOut(slices.Concat(all, declared)):
		n.o.Logger.Warn("the users of " + manifest.FileKey + " are not created, because none of the first users is a super user; " +
			"declare one, or set sluice.bootstrap.scram")
	case err == nil:
		all = append(all, declared...)
	case n.hasUserTopic():
		n.o.Logger.Error("failed to create the users of "+manifest.FileKey+"; run sluice apply", "error", err)
	default:
		return nil, fmt.Errorf("%s: %w", manifest.FileKey, err)
	}

	for i := range all {
		if img.FeatureLevel() < feature.Level14 {
			all[i].Origin = ""
		}
	}
	return all, nil
}

// wouldLockOut reports whether no super user could log in if these were the first credentials. No start adds one afterwards.
func (n *Node) wouldLockOut(first []meta.ScramCredential) bool {
	authorization := n.o.Static.Authorization()
	isSuper := func(c meta.ScramCredential) bool { return slices.Contains(authorization.SuperUsers, "User:"+c.User) }
	return authorization.Enabled && n.authn.AcceptsOnlyScram() && !slices.ContainsFunc(first, isSuper)
}

// declaredCredentials leaves out the users that are configured already.
func (n *Node) declaredCredentials(configured []meta.ScramCredential) (all []meta.ScramCredential, err error) {
	file, _, err := manifest.FromSettings(n.o.Static)
	if err != nil || file == nil {
		return nil, nil //nolint:nilerr // Applying the file reports its errors, and a dedicated controller may not have it.
	}
	passwords, err := file.Passwords(os.Environ())
	if err != nil {
		return nil, err
	}

	for _, name := range slices.Sorted(maps.Keys(passwords)) {
		if slices.ContainsFunc(configured, func(c meta.ScramCredential) bool { return c.User == name }) {
			continue
		}
		for _, mechanism := range []meta.ScramMechanism{meta.ScramSHA256, meta.ScramSHA512} {
			c := meta.ScramCredential{
				User: name, Mechanism: mechanism, Iterations: meta.MinScramIterations, Salt: scramkey.NewSalt(), Origin: meta.ScramPaired,
			}
			if c, err = scramkey.WithPassword(c, passwords[name]); err != nil {
				return nil, err
			}
			all = append(all, c)
		}
	}
	return all, nil
}
