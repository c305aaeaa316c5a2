package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/queues"
	"github.com/sluicelog/sluice/controller/config"
)

// queueFlags are the flags that queue create and queue alter share.
type queueFlags struct {
	spec          queues.Spec
	form          string
	settings      []string
	dryRun        bool
	backoff, keep time.Duration
}

func (o *queueFlags) bind(cmd *cobra.Command) {
	outputFlag(cmd, &o.form, "")
	f := cmd.Flags()
	f.Int32VarP(&o.spec.Topic.Partitions, "partitions", "p", -1, "number of partitions (default: the broker's num.partitions)")
	f.Int16VarP(&o.spec.Topic.Replicas, "replicas", "r", -1, "replication factor (default: the broker's default.replication.factor)")
	f.StringArrayVarP(&o.settings, "config", "c", nil, "setting of the queue's topic, as key=value; may be repeated")
	f.BoolVar(&o.spec.KeyOrder, "key-order", false, "deliver the records of a key one at a time, in order")
	f.StringVar(&o.spec.DelayHeader, "delay-header", "", "header that holds a record's earliest delivery time")
	f.DurationVar(&o.backoff, "backoff", 0, "delay before a redelivery, doubled each time; 0 for none (default 1s)")
	f.DurationVar(&o.keep, "keep-finished", 0, "time that finished jobs and dead letters are kept; 0 for none (default 24h)")
	f.DurationVar(&o.spec.MaxBackoff, "max-backoff", 0, "longest delay before a redelivery (default 15m)")
	f.DurationVar(&o.spec.Lock, "lock", 0, "time that a consumer has for a record (default: the broker's, 30s)")
	f.IntVar(&o.spec.MaxDeliveries, "max-deliveries", 0, "deliveries before a record becomes a dead letter (default: the broker's, 5)")
	f.IntVar(&o.spec.MaxHeld, "max-held", 0, "jobs that one consumer may hold from each broker, or -1 for no limit (default 1)")
	f.BoolVar(&o.dryRun, "dry-run", false, "validate the request without changing anything")
	_ = cmd.RegisterFlagCompletionFunc("config", completeTopicKeys)
}

// parse completes the spec.
func (o *queueFlags) parse(cmd *cobra.Command, name string) (err error) {
	if cmd.Flags().Changed("backoff") {
		o.spec.Backoff = &o.backoff
	}
	if cmd.Flags().Changed("keep-finished") {
		o.spec.KeepFinished = &o.keep
	}
	o.spec.Topic.Name = name
	o.spec.Topic.Config, err = topicConfig(o.settings)
	return err
}

func (e *env) queueCreateCommand() *cobra.Command {
	var o queueFlags
	cmd := &cobra.Command{
		Use:   "create QUEUE",
		Short: "Create a topic, its share group and a dead-letter topic",
		Long: `The topic and the share group have the name of the queue. The group starts at the earliest record and reads only
committed records. The topic keeps a record until the group has finished it. A record that fails is copied to the
dead-letter topic dlq.QUEUE, which keeps it until "sluice redrive" sends it back or discards it. Both topics keep
what is finished for --keep-finished, so that "sluice queue replay" can run jobs again.

It is safe to repeat the command. It refuses a name that another topic or group uses.`,
		Example: `  sluice queue create jobs -p 3
  sluice queue create payments --key-order --backoff 5s --keep-finished 3d
  sluice queue create reminders --delay-header deliver-at --lock 1m`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.parse(cmd, args[0]); err != nil {
				return err
			}
			return e.admin(func(ctx context.Context, c *client) error { return e.queueCreate(ctx, c, o.spec, o.form, o.dryRun) })
		},
	}
	o.bind(cmd)
	return cmd
}

func (e *env) queueCreate(ctx context.Context, c *client, spec queues.Spec, form string, dryRun bool) error {
	q, err := queues.Create(ctx, c.service(), spec, dryRun)
	if err != nil {
		return err
	}
	verb := "created"
	if q.Existed {
		verb = "found the existing"
	} else if dryRun {
		verb = "would create"
	}
	e.say("%s queue %s: %s, %s, share group %s, dead-letter topic %s", verb, q.Name, count(int64(q.Partitions), "partition"),
		count(int64(q.Replicas), "replica"), q.Name, q.DeadLetterTopic)
	e.warnOfUnknownRacks(c, spec.Topic.Config[config.LeaderRacksKey])
	return e.showQueue(q, form)
}

func (e *env) showQueue(q queues.Created, form string) error {
	if q.Warning != "" {
		e.warn("%s", q.Warning)
	}
	return show(e, form, listing[queues.Created]{
		name: func(q queues.Created) string { return q.Name }, single: true,
		columns: []column[queues.Created]{
			{head: "NAME", cell: func(q queues.Created) string { return q.Name }},
			{head: "DEAD-LETTER-TOPIC", cell: func(q queues.Created) string { return q.DeadLetterTopic }},
		},
	}, []queues.Created{q})
}
