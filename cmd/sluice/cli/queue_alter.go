package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicelog/sluice/cmd/sluice/ops/queues"
	"github.com/sluicelog/sluice/cmd/sluice/ops/reassign"
)

func (e *env) queueAlterCommand() *cobra.Command {
	var o queueFlags
	var yes bool
	cmd := &cobra.Command{
		Use:   "alter QUEUE",
		Short: "Change a queue, with the flags of queue create",
		Long: `Only what a flag names changes, and the workers can keep running, but a change of --key-order or --delay-header
stops and repeats the running jobs. --keep-finished, --replicas and the setting remote.storage.enable also apply to
the dead-letter topic. --partitions can only grow.`,
		Example: `  sluice queue alter jobs --keep-finished 24h
  sluice queue alter jobs --max-deliveries 10 --backoff 5s
  sluice queue alter jobs --key-order=false -p 6 --dry-run`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: e.completeGroups,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.parse(cmd, args[0]); err != nil {
				return err
			} else if n := o.spec.Topic.Replicas; cmd.Flags().Changed("replicas") && n < 1 {
				return usagef("invalid replication factor %d", n)
			}
			return e.adminFor(0, func(_ context.Context, c *client) error { return e.queueAlter(c, &o, cmd.Flags().Changed, yes) })
		},
	}
	o.bind(cmd)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Name != "output" { // An absent flag changes nothing.
			f.Usage, _, _ = strings.Cut(f.Usage, " (default")
			f.DefValue = strings.Replace(f.DefValue, "-1", "0", 1)
		}
	})
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt for changes that delete, repeat or reorder jobs")
	return cmd
}

func (e *env) queueAlter(c *client, o *queueFlags, given func(flag string) bool, yes bool) error {
	var plan queues.Alteration
	var moves []moveRow
	err := e.timed(func(ctx context.Context) (err error) {
		if plan, err = queues.PlanAlter(ctx, c.service(), o.spec, given); err == nil && given("replicas") {
			plan.Replicas = int(o.spec.Topic.Replicas)
			moves, err = e.resize(ctx, c, []string{plan.Name, plan.DeadLetterTopic}, plan.Replicas)
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case len(plan.Steps) == 0 && !given("partitions") && !given("replicas") && !given("keep-finished"):
		return usagef("nothing to change: give a flag of queue create, such as --keep-finished 24h")
	case plan.Grows && len(moves) > 0:
		return usagef("change the replicas first, and add partitions when that has finished")
	}
	if err := confirmQueueChange(e, plan, !yes && !o.dryRun && e.interactive()); err != nil {
		return err
	}
	for _, s := range plan.Steps {
		if err := e.alter(c, s.Resource, s.Changes, alterFlags{dryRun: o.dryRun, yes: yes}); err != nil {
			return fmt.Errorf("the change of queue %s stopped, and can be repeated: %w", plan.Name, err)
		}
	}
	verb := "has"
	if o.dryRun {
		verb = "would have"
	} else if plan.Grows {
		err = e.timed(func(ctx context.Context) error { return plan.AddPartitions(ctx, c.service()) })
	} else if len(moves) > 0 {
		verb, err = "is being reassigned to have", e.timed(func(ctx context.Context) error { return reassign.Start(ctx, c.service(), moves) })
	}
	if err != nil {
		return err
	}
	if plan.Grows || len(moves) > 0 {
		e.say("queue %s %s %s with %s", plan.Name, verb, count(int64(plan.Partitions), "partition"), count(int64(plan.Replicas), "replica"))
	}
	return e.showQueue(plan.Created, o.form)
}

// confirmQueueChange asks before a change repeats or reorders jobs, or else warns. showQueue prints the plan's own warning.
func confirmQueueChange(e *env, plan queues.Alteration, ask bool) error {
	const interruption = "the change stops the running jobs, which then run again; to avoid that, stop the workers first"
	var effects []string
	if plan.Interrupts && ask {
		effects = append(effects, plan.Name+": "+interruption)
	} else if plan.Interrupts {
		e.warn("%s", interruption)
	}
	if plan.Warning != "" && ask {
		effects = append(effects, plan.Name+": "+plan.Warning+"; to avoid that, let the queue drain first")
	}

	if len(effects) == 0 {
		return nil
	}
	_, err := e.confirmWith("", "change queue", effects, false, false)
	return err
}
