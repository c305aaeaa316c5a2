package cli

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

func (e *env) remoteBackupsCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "backups",
		Short: "List the backups, and until when each can bring back all its records",
		Long: `A backup is intact while the bucket has all records that it held. Retention, compaction and deletions remove their
objects after sluice.remote.delete.delay.ms. INTACT-UNTIL is the earliest time for that; a stopped cluster
deletes nothing. An incomplete backup still restores its settings and its other records. LACKING names up to ten
affected topics, and counts those that you may not describe.

Pass a BACKUP or a TIME to the --backup of "sluice topic restore" or "sluice cluster restore".
See "sluice docs backup-and-migration/backup".`,
		Example: `  sluice remote backups
  sluice remote backups -o name
  sluice remote backups -o json`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			return e.adminFor(0, func(_ context.Context, c *client) error {
				report, err := e.restoreRequest(c, restore.Request{Action: restore.List})
				if err != nil {
					return err
				}
				return show(e, form, backupListing(), report.Backups)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func backupListing() listing[restore.Listed] {
	sequence := func(b restore.Listed) string { return fmt.Sprint(b.Sequence) }
	until := func(b restore.Listed) string {
		if b.IntactUntilMs == 0 {
			return "-"
		}
		return time.UnixMilli(b.IntactUntilMs).UTC().Format(time.RFC3339)
	}
	return listing[restore.Listed]{
		name: sequence,
		columns: []column[restore.Listed]{
			{head: "BACKUP", cell: sequence},
			{head: "TIME", cell: func(b restore.Listed) string { return backupTime(b.TimeMs) }},
			{head: "STATE", cell: func(b restore.Listed) string { return string(b.State) }},
			{head: "INTACT-UNTIL", cell: until},
			{head: "LACKING", cell: lackingText},
		},
	}
}

func lackingText(b restore.Listed) string {
	names := strings.Join(b.Lacking, ",")
	if b.LackingHidden > 0 {
		return strings.TrimSpace(fmt.Sprintf("%s (%d hidden)", names, b.LackingHidden))
	}
	return cmp.Or(names, "-")
}

func backupTime(ms int64) string { return objects.BackupTime(ms) }

// backupChoice is the value of --backup. The zero value selects the newest backup.
type backupChoice struct {
	sequence int64
	// byTime selects the last backup at or before timeMs.
	byTime bool
	timeMs int64
}

// parseBackup accepts a time that counts from now only for a dry run. The repetition of an interrupted restore would
// otherwise select a later backup.
func (e *env) parseBackup(text string, dryRun bool) (backupChoice, error) {
	if sequence, err := strconv.ParseInt(cmp.Or(text, "0"), 0, 64); err == nil {
		return backupChoice{sequence: sequence}, nil
	}

	when, now := strings.TrimPrefix(text, "@"), e.now()
	ms, ok := ask.ParseTime(when, now)
	if !ok {
		return backupChoice{}, usagef("invalid --backup %q: use a number from sluice remote backups, or a time such as "+
			"2026-01-01T12:00:00Z", text)
	}

	later := now.Add(time.Hour)
	if moved, _ := ask.ParseTime(when, later); moved != ms {
		if !dryRun {
			return backupChoice{}, usagef("--backup %s needs --dry-run, because a repeated command would select a later "+
				"backup; use --backup %s", text, backupTime(ms))
		}
		e.say("without --dry-run, use --backup %s", backupTime(ms))
	}
	if ms > now.Add(time.Minute).UnixMilli() {
		e.warn("--backup %s is in the future, so it selects the newest backup", backupTime(ms))
	}
	return backupChoice{byTime: true, timeMs: ms}, nil
}

// backupSequence resolves a time in a request of its own.
func (e *env) backupSequence(c *client, choice backupChoice) (int64, error) {
	if !choice.byTime {
		return choice.sequence, nil
	}
	report, err := e.restoreRequest(c, restore.Request{Action: restore.Find, TimeMs: choice.timeMs})
	return report.Backup.Sequence, err
}

// undoAdvice must be called before records of tiered topics are deleted. Its result says how to get them back.
func (e *env) undoAdvice(c *client, tiered []string, mistake objects.Mistake) (say func(deleted []string)) {
	began := e.now()
	var window objects.UndoWindow
	if len(tiered) > 0 && !e.quiet {
		ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
		defer cancel()
		window = objects.DescribeUndoWindow(ctx, c.service(), tiered[0])
	}

	return func(deleted []string) {
		if len(deleted) > 0 {
			e.say("to get the uploaded records of %s back, %s", wording.SomeOf(deleted), window.Advice(began, deleted, mistake))
		}
	}
}
