package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// shownRanges is how many partitions the table of backups shows.
const shownRanges = 3

const chooseBackup = "topic %s exists; choose a backup from before the mistake, and pass it with --backup and --as"

type topicRestoreFlags struct {
	req                 restore.Request
	form, backup        string
	yes, dryRun, cancel bool
}

func (e *env) topicRestoreCommand() *cobra.Command {
	var o topicRestoreFlags
	cmd := &cobra.Command{
		Use:   "restore TOPIC",
		Short: "Bring back a tiered topic that was deleted, trimmed or given a wrong setting",
		Long: `Creates a topic from the bucket, with the offsets, settings and group positions of a backup. It changes no existing
topic, so a name that is taken needs --as. Start it within sluice.remote.delete.delay.ms of the mistake: from then on
the cluster keeps the objects. The cluster continues if this command is interrupted; repeat it to see the progress.

The default backup is the newest one from before the topic's deletion. For a topic that still exists, --dry-run lists
the backups with the offsets that each brings back.

With --as, the groups keep their positions in the live topic, and get those of the backup in the new one.
Retention and compaction of the new topic wait until you set its sluice.cleanup.suspended to false.
See "sluice docs backup-and-migration/backup".`,
		Example: `  sluice topic restore orders --yes
  sluice topic restore orders --dry-run
  sluice topic restore orders --backup 2026-12-27T09:15:00Z --as orders-restored
  sluice topic restore orders --cancel`,
		Args:              cobra.MatchAll(e.minArgs(1, "a topic name"), cobra.MaximumNArgs(1)),
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
	}

	f := cmd.Flags()
	f.BoolVarP(&o.yes, "yes", "y", false, "skip the confirmation prompt")
	f.BoolVar(&o.dryRun, "dry-run", false, "show what would be restored, and change nothing")
	f.StringVar(&o.backup, "backup", "", "use the backup with this number, or the last one until this time; -10m needs --dry-run")
	f.StringVar(&o.req.As, "as", "", "give the restored topic this name")
	f.BoolVar(&o.req.NoPositions, "no-positions", false, "with --as, give no group a position in the new topic")
	f.BoolVar(&o.req.AcceptLoss, "accept-loss", false, "continue although uploaded objects are missing or corrupt")
	f.BoolVar(&o.cancel, "cancel", false, "undo a restore that has not finished; its objects are then no longer kept")
	outputFlag(cmd, &o.form, formTable)

	cmd.RunE = func(_ *cobra.Command, args []string) error {
		switch { // An unset shell variable must not select a default.
		case o.backup == "" && f.Changed("backup"):
			return usagef("--backup is empty: use a number from --dry-run, or a time")
		case o.req.As == "" && f.Changed("as"):
			return usagef("--as is empty: give the name of the new topic")
		case o.req.NoPositions && cmp.Or(o.req.As, args[0]) == args[0]:
			return usagef("--no-positions needs --as with another name, because the topic's own consumers would skip or repeat its records")
		case o.cancel && (o.dryRun || o.req.AcceptLoss || o.req.NoPositions || o.backup != ""):
			return usagef("--cancel cannot be combined with --dry-run, --accept-loss, --no-positions or --backup")
		}

		if err := cmp.Or(meta.CheckTopicName(args[0]), meta.CheckTopicName(cmp.Or(o.req.As, args[0]))); err != nil {
			return usagef("%s", quoteLine(*kafkaproto.Message(err)))
		}

		choice, err := e.parseBackup(o.backup, o.dryRun)
		if err != nil {
			return err
		}
		o.req.Topic = args[0]
		o.req.Backup = choice.sequence
		if choice.byTime {
			o.req.TimeMs = max(choice.timeMs, 1)
		}
		return e.adminFor(0, func(_ context.Context, c *client) error { return e.restoreTopic(c, o) })
	}
	return cmd
}

func (e *env) restoreTopic(c *client, o topicRestoreFlags) error {
	name := cmp.Or(o.req.As, o.req.Topic)
	if o.cancel {
		_, err := e.topicRestoreRequest(c, o.req, restore.CancelTopic)
		if err == nil {
			e.say("cancelled the restore of topic %s", name)
		}
		return err
	}

	report, err := e.runTopicRestore(c, o)
	if err != nil {
		return err
	}
	err = show(e, o.form, listing[restore.Report]{
		single: true,
		name:   func(restore.Report) string { return name },
		text: func(w io.Writer, _ bool, one []restore.Report) {
			writeTopicRestore(w, name, one[0], e.colorful(e.stdout))
		},
	}, []restore.Report{report})

	switch {
	case report.Stage == restore.Done:
		e.say(`retention and compaction wait: check the settings, then run "sluice topic alter %s -c %s=false"`, name, config.CleanupSuspendedKey)
	case report.Backup.Sequence == 0:
		e.say(chooseBackup, o.req.Topic)
	}
	return err
}

func (e *env) runTopicRestore(c *client, o topicRestoreFlags) (report restore.Report, err error) {
	req, name := o.req, cmp.Or(o.req.As, o.req.Topic)
	if o.dryRun {
		return e.topicRestoreRequest(c, req, restore.PlanTopic)
	}
	held, err := e.topicRestoreRequest(c, req, restore.HoldTopic)
	if err != nil {
		return report, err
	}

	var confirmed []restore.Partition
	if !o.yes {
		confirmed, err = e.confirmTopicRestore(c, &req)
	}
	if err == nil {
		report, err = e.topicRestoreRequest(c, req, restore.StartTopic)
	}
	if err != nil {
		if req.Hold = held.Hold; req.Hold != 0 { // An earlier command may still need its own hold.
			_, _ = e.topicRestoreRequest(c, req, restore.ReleaseTopic) // The hold also expires.
		}
		return report, err
	}

	e.say("restoring topic %s from backup %d; its objects stay until that ends", name, report.Backup.Sequence)
	req.Action = restore.DescribeTopic
	req.TopicID = report.TopicID
	if report, err = e.followRestore(c, req, report); err != nil && codeOf(err) != exitNotFound {
		err = fmt.Errorf("the restore has not finished; the cluster keeps trying, and this command can be repeated: %w", err)
	}

	if err == nil && startsLater(report.Partitions, confirmed) {
		writeTopicRestore(e.stderr, name, report, false)
		err = failf(exitFailed, "topic %s was restored without some records of the confirmed plan, whose objects were deleted meanwhile", name)
	}
	return report, err
}

// confirmTopicRestore shows the plan and asks. It returns the confirmed partitions, and ties the request to what it has shown.
func (e *env) confirmTopicRestore(c *client, req *restore.Request) ([]restore.Partition, error) {
	plan, err := e.topicRestoreRequest(c, *req, restore.PlanTopic)
	switch {
	case err != nil:
		return nil, err
	case plan.Stage != "": // It is running, so there is nothing to confirm, unless it ends meanwhile.
		req.TopicID = plan.TopicID
		return nil, nil
	case plan.Backup.Sequence == 0:
		writeChoices(e.stderr, plan, false)
		return nil, failf(exitConflict, chooseBackup, req.Topic)
	}

	name := cmp.Or(req.As, req.Topic)
	writeTopicRestore(e.stderr, name, plan, false)
	req.Backup = plan.Backup.Sequence
	_, err = e.confirmWith("The objects are kept for 15 minutes. ", "restore", []string{"topic " + name}, false, false)
	return plan.Partitions, err
}

// startsLater reports whether a partition lacks the first records of its plan. Both lists are in the order of the partitions.
func startsLater(restored, planned []restore.Partition) bool {
	for n := range min(len(restored), len(planned)) {
		if restored[n].Start > planned[n].Start {
			return true
		}
	}
	return false
}

func (e *env) topicRestoreRequest(c *client, req restore.Request, action restore.Action) (restore.Report, error) {
	req.Action = action
	report, err := e.restoreRequest(c, req)
	if err != nil && codeOf(err) == exitUsage { // An older broker does not know the action.
		err = fmt.Errorf("%w; restoring a topic needs brokers of release 0.11 or later", err)
	}
	return report, err
}

func writeTopicRestore(w io.Writer, name string, r restore.Report, color bool) {
	if r.Backup.Sequence != 0 {
		verb := map[restore.Stage]string{"": "would restore", restore.Done: "restored"}[r.Stage]
		writeTo(w, "%s topic %s from backup %d of %s\n", cmp.Or(verb, "restoring"), name, r.Backup.Sequence, backupTime(r.Backup.TimeMs))
		for _, line := range r.Lost {
			writeTo(w, "not restored: %s\n", quoteLine(line))
		}
		writeTo(w, "%s, %s, and the positions of %s as of %s\n", count(int64(r.Counts.Partitions), "partition"),
			count(int64(r.Counts.Views), "view"), count(int64(r.Counts.Groups), "group"), secondsText(r.Positions.TimeMs))
		for _, line := range r.Changed {
			writeTo(w, "changed: %s\n", quoteLine(line))
		}
		if r.Problem != "" {
			writeTo(w, "problem: %s\n", quoteLine(r.Problem))
		}
		writeRestoredPartitions(w, r.Partitions, color)
	}

	if r.Backup.Sequence == 0 || len(r.Choices) > 1 {
		writeChoices(w, r, color)
	}
}

func writeChoices(w io.Writer, r restore.Report, color bool) {
	var rows [][]string
	for _, c := range r.Choices {
		var ranges []string
		for _, p := range c.Partitions[:min(len(c.Partitions), shownRanges)] {
			ranges = append(ranges, fmt.Sprintf("%d:%d-%d", p.Partition, p.Start, p.End))
		}
		if len(c.Partitions) > shownRanges {
			ranges = append(ranges, "…")
		}

		topic := "exists"
		if c.Deleted {
			topic = "deleted"
		}
		rows = append(rows, []string{
			fmt.Sprint(c.Sequence), backupTime(c.TimeMs), c.TopicID, topic, string(c.State), fmt.Sprint(c.Offsets), strings.Join(ranges, ","),
		})
	}

	if r.Backup.Sequence != 0 {
		writeTo(w, "\n")
	}
	writeTable(w, []string{"BACKUP", "TIME", "TOPIC-ID", "TOPIC", "STATE", "OFFSETS", "PARTITION:START-END"}, rows, color)
}

func secondsText(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
