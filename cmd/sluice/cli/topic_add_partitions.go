package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

func (e *env) topicAddPartitionsCommand() *cobra.Command {
	var add, total int
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "add-partitions TOPIC...",
		Short: "Increase a topic's partition count",
		Long: `New records with a given key may go to a different partition afterwards. Existing records are not moved.
Groups that read the topic read the new partitions from their start.`,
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
				return e.topicAddPartitions(ctx, c, args, add, total, dryRun)
			})
		},
	}
	cmd.Flags().IntVar(&add, "add", 0, "number of partitions to add")
	cmd.Flags().IntVar(&total, "total", 0, "new total number of partitions")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "validate the change without applying it")
	return cmd
}

func (e *env) topicAddPartitions(ctx context.Context, c *client, names []string, add, total int,
	dryRun bool) error {
	details, err := topicDetails(ctx, c, names)
	if err != nil {
		return err
	}
	verb := "set a total of " + count(int64(total), "partition") + " for"
	switch {
	case add > 0 && dryRun:
		verb = "would add " + count(int64(add), "partition") + " to"
	case add > 0:
		verb = "added " + count(int64(add), "partition") + " to"
	case dryRun:
		verb = "would " + verb
	}
	var errs []error
	for _, t := range details {
		if add > 0 { // A total is safe to retry.
			total = len(t.Partitions) + add
		}
		err := e.timed(func(ctx context.Context) error { return topics.SetPartitions(ctx, c.service(), t.Topic, total, dryRun) })
		if errs = append(errs, err); err == nil {
			e.say("%s topic %s", verb, t.Topic)
		}
	}
	return errors.Join(errs...)
}
