package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service/groups"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/manifest"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/topics"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

func (e *env) topicAddPartitionsCommand() *cobra.Command {
	var add, total int
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "add-partitions TOPIC...",
		Short: "Increase a topic's partition count",
		Long: `New records with a given key may go to a different partition afterwards. Existing records are not moved.
A consumer with auto.offset.reset=latest skips what is written to a new partition before it finds the partition.`,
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
	readers := e.activeReaders(ctx, c) // Afterwards the groups rebalance, and show no topics.
	var errs []error
	for _, t := range details {
		if add > 0 { // A total is safe to retry.
			total = len(t.Partitions) + add
		}
		err := e.timed(func(ctx context.Context) error { return topics.SetPartitions(ctx, c.service(), t.Topic, total, dryRun) })
		if errs = append(errs, err); err == nil {
			e.say("%s topic %s", verb, t.Topic)
			e.warnOfReaders(t.Topic, readers[t.Topic])
		}
	}
	return errors.Join(errs...)
}

// activeReaders returns the active groups by topic, and warns if some may be missing.
func (e *env) activeReaders(ctx context.Context, c *client) map[string][]string {
	readers, err := groups.ActiveReaders(ctx, c.service())
	if err != nil {
		e.warn("active groups may be missing: %v", err)
	}
	return readers
}

// warnOfReaders names the groups that may skip the first records of a topic's new partitions.
func (e *env) warnOfReaders(topic string, readers []string) {
	if len(readers) == 0 {
		return
	}
	e.warn("%s has active groups (%s); with auto.offset.reset=latest, the default, they skip what is written to a new partition before "+
		`they find it; use earliest, or later stop the group and run "sluice group seek GROUP --topic %s:PARTITION,... --to start"`,
		topic, wording.SomeOf(readers), topic)
}

// warnOfNewPartitions is warnOfReaders for topics that are about to get more partitions.
func (e *env) warnOfNewPartitions(c *client, names ...string) {
	if len(names) == 0 {
		return
	}
	readers := e.activeReaders(e.ctx, c)
	for _, name := range names {
		e.warnOfReaders(name, readers[name])
	}
}

// growingTopics returns the existing topics and queues to which a plan adds partitions.
func growingTopics(changes []manifest.Change) (names []string) {
	for _, change := range changes {
		if change.Field == "partitions" && change.From != nil {
			names = append(names, change.Name)
		}
	}
	return names
}
