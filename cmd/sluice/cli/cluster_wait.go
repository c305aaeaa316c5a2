package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
)

func (e *env) clusterWaitCommand() *cobra.Command {
	var healthy bool
	var brokers int
	cmd := &cobra.Command{
		Use:   "wait",
		Short: "Wait until the cluster is healthy or enough brokers are up",
		Long: `Waits until every running broker reports that the condition holds, and retries while no broker is reachable.
There is no time limit unless you pass --timeout; on timeout the exit code is 6.
In a rolling restart, run this command after restarting each broker. --healthy also waits for a running restore and
while a node is not ready or could not restart, but not for mirrors, queues or object storage.`,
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
			return e.await(ctx, healthy, func(v *clusterView) string {
				if up := v.UpCount(); up < brokers {
					return fmt.Sprintf("%s up, expected %d", count(int64(up), "broker"), brokers)
				}
				if healthy {
					return v.Unsettled()
				}
				return ""
			})
		},
	}
	cmd.Flags().BoolVar(&healthy, "healthy", false, "wait until all nodes are up, and all replicas and controller voters have caught up")
	cmd.Flags().IntVar(&brokers, "nodes", 0, "wait until at least this many brokers are up")
	return cmd
}

// await looks at the cluster until lacks says "". When ctx ends it tells what was lacking last.
func (e *env) await(ctx context.Context, forRestart bool, lacks func(*clusterView) string) error {
	last, bound := "", lookBound
	for wait := firstLook; ; wait = min(2*wait, lastLook) {
		looking, cancel := context.WithTimeout(ctx, bound)
		what, err := e.look(looking, forRestart, lacks)
		if looking.Err() != nil { // A large cluster or a busy client needs longer.
			bound = min(2*bound, time.Minute)
		}
		cancel()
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
				return failf(exitUnreachable, "timed out after %s: %s", wording.ExactMillis(e.timeout.Milliseconds()), last)
			}
			return ctx.Err()
		}
	}
}

// look connects anew, since brokers may have come and gone, and says what is lacking. Each broker that is up must lack
// nothing: one hears of a change before another, and whoever waited for it may ask that one next.
func (e *env) look(ctx context.Context, forRestart bool, lacks func(*clusterView) string) (string, error) {
	c, err := e.connect(ctx)
	if err != nil {
		return "", err
	}
	defer c.Close()
	what, err := cluster.Check(ctx, c.service(), forRestart, func(v *cluster.View) string { return lacks(&clusterView{v}) })
	if err != nil && ctx.Err() == nil && c.dialer.login.confirmed() { // waiting cannot help
		return "", failf(exitDenied, "%w", c.explain(err))
	}
	if err != nil {
		return "", c.explain(err)
	}
	return what, nil
}
