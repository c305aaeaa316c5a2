package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// shownRanges is how many partitions the table of backups shows.
const shownRanges = 3

const (
	chooseBackup = "topic %s exists; choose a backup from before the mistake, and pass it with --backup and --as"
	resumePurges = "sluice topic restore --cancel"
)

type topicRestoreFlags struct {
	req                  restore.Request
	form, backup, suffix string
	yes, dryRun, cancel  bool
}

func (e *env) topicRestoreCommand() *cobra.Command {
	var o topicRestoreFlags
	cmd := &cobra.Command{
		Use:   "restore TOPIC...",
		Short: "Bring back tiered topics that were deleted, trimmed or given a wrong setting",
		Long: `Creates topics from the bucket, with the offsets, settings and group positions of a backup. A queue brings its dead
letters. It changes no existing topic, so a name that is taken needs --as or --suffix.

Run it within sluice.remote.delete.delay.ms of the mistake. Even a dry run or a failure pauses the purges of all deleted
records, until an hour after the last request or restore. The cluster continues if this command is interrupted; repeat
it to see the progress or the result.

The default backup is the newest one from before the topic's deletion. For a topic that still exists, --dry-run lists
the backups with the offsets that each brings back.

Under a new name, the groups keep their positions in the live topic, and get those of the backup in the new one.
ACLs close the new name to those who may not read the old one.
Retention and compaction of the new topic wait until you set its sluice.cleanup.suspended to false.
See "sluice docs backup-and-migration/backup".`,
		Example: `  sluice topic restore orders payments --yes
  sluice topic restore orders --dry-run
  sluice topic restore orders --backup 2026-12-27T09:15:00Z --as orders-restored
  sluice topic restore orders --cancel   # undo its running restore
  sluice topic restore --cancel          # resume the purges`,
		Args: func(cmd *cobra.Command, args []string) error {
			if o.cancel {
				return nil
			}
			return e.minArgs(1, "a topic name")(cmd, args)
		},
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
	}

	f := cmd.Flags()
	f.BoolVarP(&o.yes, "yes", "y", false, "skip the confirmation prompt")
	f.BoolVar(&o.dryRun, "dry-run", false, "show what would be restored, and only pause the purges")
	f.StringVar(&o.backup, "backup", "", "use the backup with this number, or the last one until this time; -10m needs --dry-run")
	f.StringVar(&o.req.As, "as", "", "give the restored topic this name")
	f.StringVar(&o.suffix, "suffix", "", "name each restored topic like the old one, followed by this text")
	f.BoolVar(&o.req.NoPositions, "no-positions", false, "under a new name, give no group a position in the new topic")
	f.BoolVar(&o.req.AcceptLoss, "accept-loss", false, "continue although uploaded objects are missing or corrupt")
	f.BoolVar(&o.cancel, "cancel", false, "undo a restore that has not finished; if there is none, resume the purges")
	outputFlag(cmd, &o.form, formTable)

	cmd.RunE = func(_ *cobra.Command, args []string) error {
		if err := o.check(f.Changed, len(args)); err != nil {
			return err
		}
		topics, err := o.topics(args)
		if err != nil {
			return err
		}

		choice, err := e.parseBackup(o.backup, o.dryRun)
		if err != nil {
			return err
		}
		for _, t := range topics {
			t.req.Backup = choice.sequence
			if choice.byTime {
				t.req.TimeMs = max(choice.timeMs, 1)
			}
		}

		return e.adminFor(0, func(_ context.Context, c *client) error {
			if o.cancel {
				return e.cancelTopicRestores(c, topics)
			}
			return (&restoreRun{e: e, c: c, o: o, named: topics}).run()
		})
	}
	return cmd
}

func (o *topicRestoreFlags) check(given func(flag string) bool, topics int) error {
	switch { // An unset shell variable must not select a default.
	case o.backup == "" && given("backup"):
		return usagef("--backup is empty: use a number from --dry-run, or a time")
	case o.req.As == "" && given("as"):
		return usagef("--as is empty: give the name of the new topic")
	case o.suffix == "" && given("suffix"):
		return usagef("--suffix is empty: give the end of the new names")
	case o.req.As != "" && (topics != 1 || o.suffix != ""):
		return usagef("--as needs exactly one topic, and no --suffix; for several topics, use only --suffix")
	case o.suffix != "" && topics == 0:
		return usagef("--suffix needs a topic")
	case o.cancel && (o.dryRun || o.req.AcceptLoss || o.req.NoPositions || o.backup != ""):
		return usagef("--cancel cannot be combined with --dry-run, --accept-loss, --no-positions or --backup")
	}
	return nil
}

// topics returns each named topic once.
func (o *topicRestoreFlags) topics(names []string) (all []*restoredTopic, err error) {
	for n, name := range names {
		req := o.req
		req.Topic = name
		if o.suffix != "" {
			req.As = name + o.suffix
		}

		t := newRestoredTopic(req)
		if req.NoPositions && t.Name == name {
			return nil, usagef("--no-positions needs --as with another name, because the topic's own consumers would skip or repeat its records")
		}
		if err := cmp.Or(meta.CheckTopicName(name), meta.CheckTopicName(t.Name)); err != nil {
			return nil, usagef("%s", quoteLine(*kafkaproto.Message(err)))
		}
		if !slices.Contains(names[:n], name) {
			all = append(all, t)
		}
	}
	return all, nil
}

func (e *env) cancelTopicRestores(c *client, topics []*restoredTopic) (failures error) {
	if len(topics) == 0 {
		topics = []*restoredTopic{{}}
	}

	var last restore.Report
	for _, t := range topics {
		report, err := e.topicRestoreRequest(c, t.req, restore.CancelTopic)
		if err != nil {
			failures = errors.Join(failures, err)
			continue
		}

		if !report.Released {
			e.say("cancelled the restore of topic %s", t.Name)
		}
		last = report
	}

	switch {
	case last.StillPaused:
		e.say("the purges stay paused for the restore of another topic; to resume them, run %q", resumePurges)
	case last.Released:
		e.say("the purges of deleted records have resumed, except for the objects that a running restore needs")
	default:
		e.sayPause(last.PausedUntilMs)
	}
	return failures
}

// sayPause takes 0 if no broker has reported a pause.
func (e *env) sayPause(untilMs int64) {
	if untilMs != 0 {
		e.say("the purges of deleted records are paused until %s at least; once you need to restore nothing more, %q resumes them",
			secondsText(untilMs), resumePurges)
	}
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
