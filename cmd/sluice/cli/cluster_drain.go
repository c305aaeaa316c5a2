package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/reassign"
)

func (e *env) clusterDrainCommand() *cobra.Command {
	var o moveFlags
	cmd := &cobra.Command{
		Use:   "drain BROKER...",
		Short: "Reassign all replicas from the given brokers to other brokers",
		Long: `Use this command to decommission a broker or to replace a permanently failed one. Partitions stay available.
Sluice continues the reassignment after the command exits, and assigns no new replicas to the broker until you
run "sluice cluster undrain". Apache Kafka has no drained state: each run starts up to 20 copies from and to each
broker, and --wait repeats until the broker is empty. The command warns if the copies will nearly fill a disk.`,
		Example: `  sluice cluster drain 4 --wait
  sluice cluster drain 4 --dry-run
  sluice cluster undrain 4                        # cancel the drain`,
		Args:              e.minArgs(1, "a broker id"),
		ValidArgsFunction: e.completeBrokers,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			brokers, err := parseBrokers(args)
			if err != nil {
				return err
			}
			return e.moving(cmd, &o, func(ctx context.Context, c *client) error { return e.drain(ctx, c, &o, brokers) })
		},
	}
	o.bind(cmd, "the brokers have no replicas")
	return cmd
}

func (e *env) clusterUndrainCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "undrain BROKER...",
		Short: "Allow drained brokers to host replicas again",
		Example: `  sluice cluster undrain 4
  sluice cluster undrain 4 5
  sluice cluster undrain 4 && sluice cluster rebalance --dry-run`,
		Args:              e.minArgs(1, "a broker id"),
		ValidArgsFunction: e.completeBrokers,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			brokers, err := parseBrokers(args)
			if err != nil {
				return err
			}
			return e.admin(func(ctx context.Context, c *client) error {
				v, err := viewCluster(ctx, c)
				if err != nil {
					return err
				}
				if err := v.has(brokers); err != nil {
					return err
				}
				if err := reassign.SetDrained(ctx, c.service(), v.View, brokers, false); err != nil {
					return err
				}
				e.reportUndrain(v.View, brokers)
				return nil
			})
		},
	}
}

func (e *env) reportUndrain(v *cluster.View, brokers []int32) {
	if !v.Sluice {
		e.say("nothing to undo: this cluster does not track drained brokers; "+
			"run \"sluice cluster rebalance\" to assign replicas to broker %s", ids(brokers))
		return
	}

	changed, unchanged := reassign.SplitUndrain(v, brokers)
	if len(changed) > 0 {
		e.say("broker %s can host replicas again", ids(changed))
	}
	if len(unchanged) > 0 {
		e.say("nothing changed for broker %s, which was not drained", ids(unchanged))
	}
}

func parseBrokers(args []string) ([]int32, error) {
	var out []int32
	for _, a := range args {
		id, err := parseBroker(a)
		if err != nil {
			return nil, err
		}
		out = append(out, id)
	}
	return out, nil
}

// drain empties brokers. Sluice's controller does it once they are marked; for others the moves are made here.
func (e *env) drain(ctx context.Context, c *client, o *moveFlags, brokers []int32) error {
	restoring := ""
	for said := 0; ; {
		v, err := viewCluster(ctx, c)
		if err != nil {
			return err
		}
		if err := v.has(brokers); err != nil {
			return err
		}
		sizes := c.sizes(ctx)
		next := reassign.PlanDrain(v.View, sizes, brokers)
		p := pageOf(next.Plan, sizes)
		if said == 0 {
			e.warnOfDrain(&next, brokers, o)
		}
		if next.Restoring != "" && next.Restoring != restoring {
			restoring = next.Restoring
			e.say("topic %s is being restored, and its replicas cannot leave broker %s until that ends or is cancelled", restoring, ids(brokers))
		}
		if o.dryRun {
			if o.form == "" {
				o.form = formTable
			}
			if next.Hidden > 0 {
				e.say("the plan omits %s of topics that you may not describe", count(int64(next.Hidden), "replica"))
			}
			return show(e, o.form, planListing, []planPage{p})
		}
		if said == 0 {
			if err := reassign.SetDrained(ctx, c.service(), v.View, brokers, true); err != nil {
				return err
			}
		}
		left, stuck := next.Remaining, next.Stuck()
		switch {
		case left == 0:
			if err := reassign.ConfirmEmpty(ctx, c.service(), v.View, brokers); err != nil {
				return err
			}
			e.say("broker %s is empty", ids(brokers))
			return show(e, o.form, planListing, []planPage{p})
		case !v.Balances && len(next.Left) == 0 && next.Hidden > 0:
			return errHidden(brokers, next.Hidden)
		case !v.Balances:
			if err := e.follow(ctx, c, p); err != nil {
				return err
			}
		case said != left && !stuck && o.wait:
			e.say("waiting: %s", replicasLeft(&next, brokers))
		case said != left && !stuck:
			e.say("%s; reassignment continues in the background", replicasLeft(&next, brokers))
		}
		if stuck || !o.wait && len(next.Staying) > 0 {
			return v.keptBack(brokers, next.Obstacles())
		}
		said = left
		if !o.wait {
			return show(e, o.form, planListing, []planPage{p})
		}
		if v.Balances {
			p.Moves = nil // others make them, and not at once
			pause(ctx, lastLook)
		}
		o.waiting = true
		if err := e.settle(ctx, c, p.Moves, brokers...); err != nil {
			return err
		}
	}
}

// warnOfDrain says, before anything is copied, what the drain cannot do and which disks it fills.
func (e *env) warnOfDrain(d *reassign.Drain, brokers []int32, o *moveFlags) {
	copies := (o.wait || d.LacksSpace) && !d.Stuck()
	if n := len(d.Staying); n > 0 && (o.dryRun || copies) {
		e.say("warning: %s cannot leave broker %s: %s", count(int64(n), "partition"), ids(brokers), strings.Join(d.Obstacles(), "; "))
	}
	if d.Warning != "" {
		e.say("warning: %s", d.Warning)
	}
}

func replicasLeft(d *reassign.Drain, brokers []int32) string {
	text := fmt.Sprintf("%s left on broker %s", count(int64(d.Remaining), "replica"), ids(brokers))
	if d.Hidden > 0 {
		text += fmt.Sprintf(" (%d of topics that you may not describe, so an obstacle to moving them is not reported)", d.Hidden)
	}
	return text
}

func errHidden(brokers []int32, replicas int) error {
	return failf(exitDenied, "broker %s still has %s of topics that you may not describe; a user who may describe them must drain it",
		ids(brokers), count(int64(replicas), "replica"))
}

// keptBack is the error about brokers that cannot be emptied. Their leaders go all the same.
func (v *clusterView) keptBack(brokers []int32, obstacles []string) error {
	why, hint := strings.Join(obstacles, "; "), ""
	if v.Sluice {
		hint = fmt.Sprintf("; until then the broker keeps its replicas but gives up leadership; "+
			"run \"sluice cluster undrain %s\" to cancel",
			strings.ReplaceAll(ids(brokers), ",", " "))
	}
	return failf(exitConflict, "cannot drain broker %s: %s%s", ids(brokers), why, hint)
}

// has refuses brokers that the cluster does not know.
func (v *clusterView) has(brokers []int32) error {
	for _, id := range brokers {
		if !slices.ContainsFunc(v.Brokers, func(b cluster.Broker) bool { return b.ID == id }) {
			return failf(exitNotFound, "broker %d does not exist; see \"sluice cluster status\"", id)
		}
	}
	return nil
}
