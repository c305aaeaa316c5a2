package cli

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/startup"
	"github.com/sluicelog/sluice/controller/config"
)

// healthBound is how long a healthy broker may take to answer, unless --timeout says otherwise.
const healthBound = 3 * time.Second

func (e *env) healthcheckCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "healthcheck",
		Short: "Check that a broker responds (exit code 0 if it does, otherwise 1)",
		Long: `For container health checks: HEALTHCHECK CMD ["sluice", "healthcheck"]. Without -b or --command-config, the
command connects to the first plaintext listener in KAFKA_LISTENERS, if set. The default timeout here is 3 s.`,
		Example: `  sluice healthcheck
  sluice healthcheck -b localhost:19092 --timeout 1s
  until sluice healthcheck -q 2>/dev/null; do sleep 0.1; done`,
		Args:        cobra.NoArgs,
		Annotations: map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("timeout") {
				e.timeout = healthBound
			}
			controller := false
			if p, _ := e.clientProperties(); len(e.bootstrap) == 0 && p.name == "" {
				e.bootstrap, controller = e.ownListener()
			}
			err := e.admin(func(ctx context.Context, c *client) error {
				if controller { // It serves no Metadata, and responds only once it is registered.
					_, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, c.SeedBrokers()[0])
					if err == nil {
						e.say("healthy: dedicated controller")
					}
					return err
				}
				m, err := c.adm.BrokerMetadata(ctx)
				if err != nil {
					return err
				}
				if len(m.Brokers) == 0 {
					return failf(exitFailed, "the broker is still starting: its metadata lists no brokers")
				}
				e.say("healthy: %s of cluster %s", count(int64(len(m.Brokers)), "broker"), m.Cluster)
				return nil
			})
			if err != nil && e.ctx.Err() == nil {
				return &exitError{exitFailed, err}
			}
			return err
		},
	}
	return cmd
}

// ownListener is the address of the broker that the same environment configures: the first
// plaintext listener, or that of a dedicated controller. nil when the environment does not say.
func (e *env) ownListener() (addrs []string, controller bool) {
	loaded, _ := e.brokerConfig([]config.Layer{{Name: startup.Environment, Values: config.FromEnv(e.environ)}}, "")
	static := loaded.Static
	if static == nil {
		return nil, false
	}
	if _, _, set := static.Lookup("listeners"); !set {
		return nil, false
	}
	listeners := config.NewResolver(static).Broker().Listeners
	if l, ok := static.ControllerListener(); ok && static.IsDedicatedController() {
		listeners, controller = []config.Listener{l}, true
	}
	for _, l := range listeners {
		if l.Protocol == "PLAINTEXT" {
			host := l.Host
			if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
				host = "localhost"
			}
			return []string{net.JoinHostPort(host, strconv.Itoa(int(l.Port)))}, controller
		}
	}
	return nil, false
}
