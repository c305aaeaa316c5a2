package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/spf13/cobra"
)

func (e *env) clusterWaitCommand() *cobra.Command {
	var healthy bool
	var brokers int
	cmd := &cobra.Command{
		Use:   "wait",
		Short: "Wait until the cluster is healthy or enough brokers are up",
		Long: `Waits until every running broker reports that the condition holds, and retries while no broker is reachable.
There is no time limit unless you pass --timeout; on timeout the exit code is 6.
In a rolling restart, run this command after restarting each broker.`,
		Example: `  sluice cluster wait --healthy --timeout 30s
  sluice cluster wait --nodes 3 && sluice topic create orders
  until sluice cluster wait --healthy --timeout 1m; do echo still waiting; done`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !healthy && brokers < 1 {
				return usagef("specify a condition: --healthy or --nodes N")
			}
			ctx, cancel := e.ctx, context.CancelFunc(func() {})
			if cmd.Flags().Changed("timeout") {
				ctx, cancel = context.WithTimeout(ctx, e.timeout)
			}
			defer cancel()
			return e.await(ctx, func(v *clusterView) string {
				if up := len(v.brokers) - len(v.away()); up < brokers {
					return fmt.Sprintf("%s up, expected %d", count(int64(up), "broker"), brokers)
				}
				if p := v.health(); healthy && !p.Healthy {
					return p.Degraded[0].Text
				}
				return ""
			})
		},
	}
	cmd.Flags().BoolVar(&healthy, "healthy", false, "wait until all brokers are up and all replicas are in sync")
	cmd.Flags().IntVar(&brokers, "nodes", 0, "wait until at least this many brokers are up")
	return cmd
}

// await looks at the cluster until lacks says "". When ctx ends it tells what was lacking last.
func (e *env) await(ctx context.Context, lacks func(*clusterView) string) error {
	last := ""
	for wait := firstLook; ; wait = min(2*wait, lastLook) {
		what, err := e.look(ctx, lacks)
		switch code := codeOf(err); {
		case err == nil && what == "":
			return nil
		case err == nil:
			if ctx.Err() == nil || last == "" { // else time was up in the midst of it
				last = what
			}
		case code != exitUnreachable:
			return err
		case ctx.Err() == nil:
			last = err.Error()
		}
		if !pause(ctx, wait) {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return failf(exitUnreachable, "timed out after %s: %s", e.timeout, last)
			}
			return ctx.Err()
		}
	}
}

// look connects anew, since brokers may have come and gone, and says what is lacking. Each broker that is up must lack
// nothing: one hears of a change before another, and whoever waited for it may ask that one next.
func (e *env) look(ctx context.Context, lacks func(*clusterView) string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, lookBound)
	defer cancel()
	c, err := e.connect(ctx)
	if err != nil {
		return "", err
	}
	defer c.Close()
	v, err := viewCluster(ctx, c)
	if err != nil {
		return "", c.explain(err)
	}
	if what := lacks(v); what != "" {
		return what, nil
	}
	said := make([]string, len(v.brokers))
	var all sync.WaitGroup
	for i, b := range v.brokers {
		if b.state == brokerUp {
			all.Go(func() { said[i] = c.dissent(ctx, v, b, lacks) })
		}
	}
	all.Wait()
	return cmp.Or(said...), nil
}

// dissent is what one broker lacks of what another has told; "" when it is nothing.
func (c *client) dissent(ctx context.Context, told *clusterView, b brokerView, lacks func(*clusterView) string) string {
	cl, at, err := c.at(b.address)
	if err != nil {
		return err.Error()
	}
	defer cl.Close()
	v, err := toldBy(ctx, at)
	if err != nil {
		return fmt.Sprintf("broker %d is unreachable: %s", b.id, why(err))
	}
	if known := v.ids(); !slices.Equal(known, told.ids()) {
		return fmt.Sprintf("broker %d lists brokers %s, but another broker lists %s", b.id, ids(known), ids(told.ids()))
	}
	for i := range v.brokers {
		if v.brokers[i].state == brokerUp { // whether it answers was seen a moment ago
			v.brokers[i] = told.brokers[i]
		}
	}
	v.findSilent()
	if what := lacks(v); what != "" {
		return fmt.Sprintf("according to broker %d, %s", b.id, what)
	}
	return ""
}

// ids are the numbers of all brokers.
func (v *clusterView) ids() []int32 {
	var out []int32
	for _, b := range v.brokers {
		out = append(out, b.id)
	}
	return out
}
