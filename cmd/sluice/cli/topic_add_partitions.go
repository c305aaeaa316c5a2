package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

func (e *env) topicAddPartitionsCommand() *cobra.Command {
	var add, total int
	var dryRun, force bool
	cmd := &cobra.Command{
		Use:   "add-partitions TOPIC...",
		Short: "Increase a topic's partition count",
		Long: `New records with a given key may go to a different partition afterwards. Existing records are not moved.
Groups that read the topic read the new partitions from their start.
A compacted topic with records needs a confirmation or --force, because the old values of moved keys are never removed.`,
		Example: `  sluice topic add-partitions orders --add 3
  sluice topic add-partitions orders --total 12
  sluice topic add-partitions orders --total 12 --dry-run`,
		Args:              e.minArgs(1, "a topic name"),
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			if (add > 0) == (total > 0) {
				return usagef("specify exactly one of --add N and --total N, with N greater than 0")
			}
			return e.admin(func(ctx context.Context, c *client) error {
				return e.topicAddPartitions(ctx, c, args, add, topics.Growth{Total: total, Force: force, DryRun: dryRun})
			})
		},
	}
	cmd.Flags().IntVar(&add, "add", 0, "number of partitions to add")
	cmd.Flags().IntVar(&total, "total", 0, "new total number of partitions")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "validate the change without applying it")
	cmd.Flags().BoolVar(&force, "force", false, "also grow a compacted topic that has records")
	return cmd
}

func (e *env) topicAddPartitions(ctx context.Context, c *client, names []string, add int, g topics.Growth) error {
	details, err := topicDetails(ctx, c, names)
	if err != nil {
		return err
	}
	verb := "set a total of " + count(int64(g.Total), "partition") + " for"
	switch {
	case add > 0 && g.DryRun:
		verb = "would add " + count(int64(add), "partition") + " to"
	case add > 0:
		verb = "added " + count(int64(add), "partition") + " to"
	case g.DryRun:
		verb = "would " + verb
	}
	var errs []error
	for _, t := range details {
		if add > 0 { // A total is safe to retry.
			g.Total = len(t.Partitions) + add
		}
		err := e.growTopic(c, t.Topic, g)
		if errs = append(errs, err); err == nil {
			e.say("%s topic %s", verb, t.Topic)
		}
	}
	return errors.Join(errs...)
}

// growTopic asks at a terminal before it moves the keys of a compacted topic.
func (e *env) growTopic(c *client, name string, g topics.Growth) error {
	send := func(ctx context.Context) error { return topics.SetPartitions(ctx, c.service(), name, g) }
	err := e.timed(send)
	if !errors.Is(err, topics.ErrStrandsKeys) {
		return err
	}
	if g.DryRun || !e.interactive() {
		return fmt.Errorf("%w; copy the records to a new topic, or add --force", err)
	}

	e.warn("%v", err)
	if g.Force, err = e.confirm("add", []string{"partitions to topic " + name}, false, false); err != nil {
		return err
	}
	return e.timed(send)
}
