package cli

import (
	"cmp"
	"context"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/cmd/sluice/ops/queues"
)

func (e *env) queueCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "queue",
		Short: "Manage work queues and run their jobs",
		Example: `  sluice queue create jobs -p 3
  sluice queue work jobs -- ./do-job
  sluice queue describe jobs
  sluice redrive jobs --list`,
		Aliases: []string{"queues"},
		Args:    cobra.ArbitraryArgs,
		RunE:    e.noun,
	}
	cmd.AddCommand(e.queueCreateCommand(), e.queueListCommand(), e.queueDescribeCommand(), e.queueDeleteCommand(), e.queueWorkCommand(),
		e.queueReplayCommand(), e.queueAlterCommand())
	return cmd
}

func (e *env) queueListCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the share groups with their backlog and pending dead letters",
		Long:    `The backlog counts offsets, so it can include transaction markers, such as one after each redrive.`,
		Example: `  sluice queue list
  sluice queue list -o name
  sluice queue list -o json | jq '.[] | select(.pending_dead_letters > 0)'`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				all, err := queues.List(ctx, c.service())
				err = explainGap(err)
				if err != nil && len(all) == 0 {
					return err
				}
				if form != formName {
					if err := queues.AddState(ctx, c.service(), all); err != nil {
						unchecked := groups.Unchecked(err)
						e.say("warning: %s; %s", unchecked.Text, unchecked.Remedy)
					}
				}
				return cmp.Or(show(e, form, queueListing, all), err)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

var queueListing = listing[queues.Queue]{
	name: func(q queues.Queue) string { return q.Name },
	columns: []column[queues.Queue]{
		{head: "NAME", cell: func(q queues.Queue) string { return q.Name }},
		{head: "STATE", cell: func(q queues.Queue) string {
			if q.Stuck() {
				return "Stuck"
			}
			return q.State
		}},
		{head: "BACKLOG", cell: func(q queues.Queue) string { return numberOrDash(q.Lag) }},
		{head: "DEAD-LETTERS", cell: func(q queues.Queue) string { return numberOrDash(q.PendingDeadLetters) }},
		{head: "DEAD-LETTER-TOPIC", cell: func(q queues.Queue) string { return q.DeadLetterTopic }},
	},
}

func numberOrDash(n *int64) string {
	if n == nil {
		return "-"
	}
	return strconv.FormatInt(*n, 10)
}

func (e *env) queueDescribeCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "describe QUEUE",
		Short: "Show a queue's backlog, pending dead letters, settings and problems",
		Long:  `The queue can be any share group.`,
		Example: `  sluice queue describe jobs
  sluice queue describe jobs -o wide             # include the members
  sluice queue describe jobs -o json | jq .problems`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: e.completeGroups,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				d, err := queues.Describe(ctx, c.service(), args[0], e.now())
				if err != nil {
					return err
				}
				return show(e, form, listing[queues.Detail]{
					name: func(d queues.Detail) string { return d.Name }, single: true, text: e.queueText,
				}, []queues.Detail{d})
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (e *env) queueText(w io.Writer, wide bool, all []queues.Detail) {
	d := all[0]
	e.groupPageText(w, wide, []groups.Detail{d.Detail})
	switch n := d.PendingDeadLetters; {
	case d.DeadLetterTopic == "":
	case n == nil:
		writeTo(w, "\nan unknown number of pending dead letters in %s\n", d.DeadLetterTopic)
	case *n == 0:
		writeTo(w, "\nno pending dead letters in %s\n", d.DeadLetterTopic)
	default:
		writeTo(w, "\n%s; to see them, run: sluice redrive %s --list\n", count(*n, "pending dead letter"), shellArg(d.DeadLetterTopic))
	}
	var rows [][]string
	for _, key := range slices.Sorted(maps.Keys(d.Settings)) {
		rows = append(rows, []string{key, d.Settings[key]})
	}
	if len(rows) > 0 {
		writeTo(w, "\n")
		writeTable(w, []string{"SETTING", "VALUE"}, rows, e.colorful(e.stdout))
	}
}

func (e *env) queueDeleteCommand() *cobra.Command {
	var yes, force, dryRun bool
	cmd := &cobra.Command{
		Use:     "delete QUEUE",
		Aliases: []string{"rm"},
		Short:   "Delete a queue with its topic, share group, settings and dead-letter topic",
		Long: `Stop the producers and consumers first. The command refuses a queue that has unfinished records, pending dead
letters or other readers, unless you pass --force. It keeps a dead-letter topic that other share groups use.`,
		Example: `  sluice queue delete jobs                   # prompts for confirmation
  sluice queue delete jobs --dry-run         # preview only
  sluice queue delete jobs --force --yes`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: e.completeGroups,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				loss, err := queues.PlanDelete(ctx, c.service(), args[0], force)
				if err != nil {
					return err
				}
				if warning := loss.Warning(); warning != "" {
					e.warn("%s", warning)
				}
				if ok, err := e.confirm("delete queue", []string{loss.Name + ": " + loss.Summary()}, yes, dryRun); !ok {
					return err
				}
				advise := e.undoAdvice(c, loss.Tiered, objects.DeletedTopic)
				if err = e.timed(func(ctx context.Context) error { return queues.Delete(ctx, c.service(), args[0], force) }); err == nil {
					e.say("deleted queue %s", args[0])
					advise(loss.Tiered)
				}
				return err
			})
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&force, "force", false, "also delete unfinished records and pending dead letters")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}
