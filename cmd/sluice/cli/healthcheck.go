package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
)

// healthBound is how long a healthy broker may take to answer, unless --timeout says otherwise.
const healthBound = 3 * time.Second

func (e *env) healthcheckCommand() *cobra.Command {
	var ready bool
	cmd := &cobra.Command{
		Use:   "healthcheck",
		Short: "Check that a broker responds (exit code 0 if it does, otherwise 1)",
		Long: `For container health checks: HEALTHCHECK CMD ["sluice", "healthcheck"]. Without -b or --command-config, the
command connects to the first plaintext listener in KAFKA_LISTENERS or, in a container, in the broker's file.
A broker that has lost its cluster still responds; --ready fails for it. The default timeout here is 3 s.`,
		Example: `  sluice healthcheck
  sluice healthcheck --ready
  sluice healthcheck -b localhost:19092 --timeout 1s
  until sluice healthcheck -q 2>/dev/null; do sleep 0.1; done`,
		Args:        cobra.NoArgs,
		Annotations: map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("timeout") {
				e.timeout = healthBound
			}
			check := e.checkBroker
			if p, _ := e.clientProperties(); len(e.bootstrap) == 0 && p.name == "" {
				var controller bool
				if e.bootstrap, controller = e.ownListener(); controller {
					check = e.checkController
				}
			}
			err := e.admin(func(ctx context.Context, c *client) error { return check(ctx, c, ready) })
			if err != nil && e.ctx.Err() == nil {
				return &exitError{exitFailed, err}
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&ready, "ready", false, "also require that the broker serves clients, as /readyz does")
	return cmd
}

// checkController sends no Metadata, which a dedicated controller does not serve. It responds only once it is registered.
func (e *env) checkController(ctx context.Context, c *client, ready bool) error {
	if _, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, c.SeedBrokers()[0]); err != nil {
		return err
	}

	if ready {
		self, _, err := c.askSelf(ctx)
		if err != nil {
			return err
		}
		if len(self.Unready) > 0 {
			return notReady(self)
		}
	}
	e.say("healthy: dedicated controller")
	return nil
}

func (e *env) checkBroker(ctx context.Context, c *client, ready bool) error {
	var m kadm.Metadata
	var self calls.SelfReport
	var reported bool
	var err, selfErr error
	roundtrip.Together(
		func() { m, err = c.adm.BrokerMetadata(ctx) },
		func() { self, reported, selfErr = c.askSelf(ctx) },
	)

	// Without a controller, a broker keeps listing the brokers that it knew last.
	stale := m.Controller < 0 || slices.Contains(self.Unready, "metadata")
	switch {
	case err != nil:
		return err
	case len(m.Brokers) == 0:
		return failf(exitFailed, "the broker is still starting: its metadata lists no brokers")
	case ready && selfErr != nil:
		return selfErr
	case ready && len(self.Unready) > 0:
		return notReady(self)
	case ready && stale:
		return failf(exitFailed, "the broker is not ready: %s", noControllerAdvice)
	case stale:
		e.say("a broker of cluster %s responds, but %s", m.Cluster, noControllerAdvice)
	default:
		e.say("healthy: %s of cluster %s", count(int64(len(m.Brokers)), "broker"), m.Cluster)
	}

	if ready && !reported {
		e.warn("this broker does not report its readiness, so --ready has only checked for an active controller")
	}
	return nil
}

func notReady(self calls.SelfReport) error {
	return failf(exitFailed, `node %d is not ready (failed checks: %s); see "sluice cluster health", or its /readyz`,
		self.Node, strings.Join(self.Unready, ", "))
}
