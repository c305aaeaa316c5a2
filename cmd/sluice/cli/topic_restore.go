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

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// shownRanges is how many partitions the table of backups shows.
const shownRanges = 3

const (
	chooseBackup = "topic %s exists; choose a backup from before the mistake, and pass it with --backup, and another name with --as, or with --suffix for several topics"
	resumePurges = "sluice topic restore --cancel --yes"
	notPaused    = "%w; this command has not paused the purges"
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

Run it within sluice.remote.delete.delay.ms of the mistake. Even a failure, or a dry run that finds records to bring
back, pauses the purges of all deleted records, until an hour after the last request or restore. The cluster continues
if this command is interrupted; repeat it to see the progress or the result.

The default backup is the newest one from before the topic's deletion. For a topic that still exists, --dry-run lists
the backups with the offsets that each brings back.

Under a new name, the groups keep their positions in the live topic, and get those of the backup in the new one.
The new topic gets the old one's Deny ACLs, and no further readers except by a literal Allow on its name.
Retention and compaction of the new topic wait until you set its sluice.cleanup.suspended to false.
See "sluice docs backup-and-migration/backup".`,
		Example: `  sluice topic restore orders payments --yes
  sluice topic restore orders --dry-run
  sluice topic restore orders --backup 2026-12-27T09:15:00Z --as orders-restored
  sluice topic restore orders --cancel   # undo its running restore, and keep the pause
  sluice topic restore --cancel          # resume the purges of all topics, after a prompt`,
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
	f.BoolVar(&o.dryRun, "dry-run", false, "show what would be restored, and only pause the purges, unless the topic has lost nothing")
	f.StringVar(&o.backup, "backup", "", "use the backup with this number, or the last one until this time; -10m needs --dry-run")
	f.StringVar(&o.req.As, "as", "", "give the restored topic this name")
	f.StringVar(&o.suffix, "suffix", "", "name each restored topic like the old one, followed by this text")
	f.BoolVar(&o.req.NoPositions, "no-positions", false, "under a new name, give no group a position in the new topic")
	f.BoolVar(&o.req.AcceptLoss, "accept-loss", false, "continue although uploaded objects are missing or corrupt")
	f.BoolVar(&o.cancel, "cancel", false, "undo a restore that has not finished; without a topic, resume the purges")
	outputFlag(cmd, &o.form, formTable)

	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return fmt.Errorf(notPaused, flagError(cmd, err)) })

	cmd.RunE = func(_ *cobra.Command, args []string) error {
		topics, err := e.topicsToRestore(&o, f.Changed, args)
		switch {
		case err != nil && o.cancel:
			return err
		case err != nil:
			return e.pauseDespite(err, args)
		case len(topics) == 0:
			return e.endPause(o.yes)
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

// topicsToRestore fails only with usage errors.
func (e *env) topicsToRestore(o *topicRestoreFlags, given func(flag string) bool, names []string) ([]*restoredTopic, error) {
	if err := o.check(given, len(names)); err != nil {
		return nil, err
	}
	topics, err := o.topics(names)
	if err != nil {
		return nil, err
	}

	choice, err := e.parseBackup(o.backup, o.dryRun)
	if err != nil {
		return nil, err
	}
	for _, t := range topics {
		t.req.Backup = choice.sequence
		if choice.byTime {
			t.req.TimeMs = max(choice.timeMs, 1)
		}
	}
	return topics, nil
}

// pauseDespite pauses the purges after a usage error, because the deadline may pass while the operator corrects it.
func (e *env) pauseDespite(usage error, names []string) error {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return meta.CheckTopicName(name) != nil })
	if len(names) == 0 {
		return fmt.Errorf(notPaused, usage)
	}

	var paused bool
	var untilMs int64
	_ = e.adminFor(0, func(_ context.Context, c *client) error { // The corrected command reports any other failure.
		for _, name := range names {
			report, err := e.topicRestoreRequest(c, restore.Request{Topic: name}, restore.HoldTopic)
			if err != nil && codeOf(err) == exitUnreachable {
				return err
			}
			paused = paused || err == nil
			untilMs = max(untilMs, report.PausedUntilMs)
		}
		return nil
	})
	if !paused {
		return fmt.Errorf(notPaused, usage)
	}

	e.sayPause(untilMs)
	return usage
}

// endPause asks first, because an unset shell variable in place of the topic also leads here.
func (e *env) endPause(yes bool) error {
	what := []string{"the purges of all deleted topics and records, also if another user has paused them"}
	if ok, err := e.confirmWith("Records past their deadline can then no longer be restored. ", "resume", what, yes, false); !ok {
		return err
	}

	return e.adminFor(0, func(_ context.Context, c *client) error {
		report, err := e.restoreRequest(c, restore.Request{Action: restore.CancelTopic})
		switch {
		case err == nil && report.StillPaused:
			e.say("the purges stay paused, because another request has just paused them again; to resume them, run %q", resumePurges)
		case err == nil:
			e.say("the purges of deleted records have resumed, except for the objects that a running restore needs")
		case codeOf(err) == exitUsage || strings.Contains(err.Error(), "Topic name is invalid"): // Release 0.11 rejects the empty name.
			return failf(exitFailed, "--cancel without a topic needs brokers of release 0.12 or later; finish the upgrade first")
		}
		return err
	})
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
		req.DryRun = o.dryRun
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
	var pausedUntilMs int64
	for _, t := range topics {
		t.req.Hold = restore.NoHold
		report, err := e.topicRestoreRequest(c, t.req, restore.CancelTopic)
		if err != nil {
			failures = errors.Join(failures, err)
			continue
		}

		e.say("cancelled the restore of topic %s", t.Name)
		pausedUntilMs = report.PausedUntilMs
	}

	e.sayPause(pausedUntilMs)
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
	return e.restoreRequest(c, req)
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

// warnOfPause is for a command that deletes objects although the purges are paused.
func (e *env) warnOfPause(ctx context.Context, c *client) {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()

	health, _ := cluster.Health(ctx, c.service())
	for _, p := range health.Warnings {
		if p.Kind == "purges_paused" {
			e.warn("the purges are paused because a user has asked to restore a topic, but this command does not wait for that")
			return
		}
	}
}
