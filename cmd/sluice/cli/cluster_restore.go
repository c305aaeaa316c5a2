package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/restore"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

const restorePoll = 200 * time.Millisecond

func (e *env) clusterRestoreCommand() *cobra.Command {
	var form, backup string
	var req restore.Request
	cmd := &cobra.Command{
		Use:   "restore",
		Short: "Turn a new, empty cluster into the one that object storage holds",
		Long: `Restores topics, views, schemas, settings, users, ACLs, quotas and group positions from the bucket that
sluice.remote.url names, and lists what it cannot bring back. The old cluster loses the bucket, even if it still runs.

The cluster continues the restore if this command is interrupted; run it again to follow the progress. The exit status
is 0 only when the restore has finished and every partition has a leader. It is not 0 if a step needs an operator, or
has failed for --timeout. A restore that would leave out uploaded records needs --accept-loss.

--backup also brings back the records that were deleted after that backup, as far as their objects exist.
"sluice remote backups" lists the choices.

On a cluster that is in use, --dry-run is a drill: it shows what a restore of that cluster would bring back now.`,
		Example: `  sluice cluster restore --dry-run
  sluice cluster restore --yes
  sluice cluster restore --backup 1798276512000 --exclude-topic clicks
  sluice cluster restore --backup 2026-12-27T09:15:00Z --dry-run
  sluice cluster restore --cancel`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
	}
	f := cmd.Flags()
	yes := f.BoolP("yes", "y", false, "skip the confirmation prompt")
	dryRun := f.Bool("dry-run", false, "show what would be restored, and change nothing")
	f.StringVar(&backup, "backup", "", "use the backup with this number, or the last one until this time; -10m needs --dry-run")
	f.StringArrayVar(&req.Exclude, "exclude-topic", nil, "leave out this topic and its views; its objects stay in the bucket")
	f.BoolVar(&req.AcceptLoss, "accept-loss", false, "continue although objects are missing, or belong to topics that the backup lacks")
	cancel := f.Bool("cancel", false, "undo a restore that has not finished, so that another one can start")
	outputFlag(cmd, &form, formTable)
	cmd.RunE = func(*cobra.Command, []string) error {
		if backup == "" && f.Changed("backup") { // An unset shell variable must not select the newest backup.
			return usagef("--backup is empty: use a number from sluice remote backups, or a time")
		}
		choice, err := e.parseBackup(backup, *dryRun)
		if err != nil {
			return err
		}
		if *cancel && (*dryRun || req.AcceptLoss || choice != (backupChoice{}) || len(req.Exclude) > 0) {
			return usagef("--cancel cannot be combined with --dry-run, --accept-loss, --backup or --exclude-topic")
		}
		return e.adminFor(0, func(_ context.Context, c *client) error {
			if *cancel {
				return e.cancelRestore(c)
			}
			if req.Backup, err = e.backupSequence(c, choice); err != nil {
				return err
			}
			report, err := e.restoreCluster(c, req, *yes, *dryRun)
			if err != nil {
				return err
			}
			return show(e, form, listing[restore.Report]{
				single: true,
				name:   func(r restore.Report) string { return fmt.Sprint(r.Backup.Sequence) },
				text:   func(w io.Writer, _ bool, one []restore.Report) { writeRestore(w, one[0], e.colorful(e.stdout)) },
			}, []restore.Report{report})
		})
	}
	return cmd
}

func (e *env) cancelRestore(c *client) error {
	report, err := e.restoreRequest(c, restore.Request{Action: restore.Cancel})
	if err == nil && report.Problem != "" {
		err = failf(exitFailed, "the cancellation has not finished; the cluster keeps trying, and this command can be repeated: %s", report.Problem)
	}
	if err == nil {
		e.say("no restore is running; if one had claimed the prefix, the old cluster needs sluice remote claim to use it again")
	}
	return err
}

func (e *env) restoreCluster(c *client, req restore.Request, yes, dryRun bool) (report restore.Report, err error) {
	if dryRun || !yes {
		req.Action, req.Drill = restore.Plan, dryRun
		if report, err = e.restoreRequest(c, req); err != nil || dryRun {
			return report, err
		}
		if report.Stage == "" || report.Stage == restore.Fencing {
			report.Partitions = nil
			writeRestore(e.stderr, report, false)
			if _, err := e.confirm("restore", []string{"this backup, and take the bucket away from the old cluster"}, false, false); err != nil {
				return report, err
			}
		}
	}
	req.Action = restore.Start
	if report, err = e.restoreRequest(c, req); err != nil {
		return report, err
	}
	if report, err = e.followRestore(c, restore.Request{Action: restore.Describe}, report); err != nil {
		return report, fmt.Errorf("the restore has not finished; the cluster keeps trying, and this command can be repeated: %w", err)
	}
	e.say("the backup may lack changes to settings, so %s", awaitsConfirmation)
	return report, nil
}

// followRestore waits for the end of a restore. It gives up on a problem that has lasted for --timeout.
func (e *env) followRestore(c *client, describe restore.Request, report restore.Report) (_ restore.Report, err error) {
	said, healthy, leaderless := "", time.Now(), 0
	for {
		problem := report.Problem
		if report.Leaderless > 0 {
			problem = count(int64(report.Leaderless), "partition") + " without a leader"
		}
		switch {
		case problem == "" && report.Stage == restore.Done:
			return report, nil
		case problem == "" || report.Leaderless != leaderless:
			healthy, leaderless = time.Now(), report.Leaderless
		case report.Blocked:
			return report, failf(exitConflict, "%s", problem)
		case time.Since(healthy) > e.timeout:
			return report, failf(exitUnreachable, "%s", problem)
		}
		if line := string(report.Stage) + ": " + cmp.Or(report.Problem, report.Progress); line != said && report.Problem+report.Progress != "" {
			said = line
			e.say("%s", quoteLine(line))
		}
		if !pause(e.ctx, restorePoll) {
			return report, e.ctx.Err()
		}
		if report, err = e.restoreRequest(c, describe); err != nil {
			return report, err
		}
	}
}

// restoreRequest retries a request until --timeout. It waits for a plan as long as that takes.
func (e *env) restoreRequest(c *client, req restore.Request) (restore.Report, error) {
	ctx, cancel := context.WithTimeout(e.ctx, units.Add(e.timeout, units.Duration(req.Timeout(), time.Millisecond)))
	defer cancel()
	retries, stop := context.WithTimeout(ctx, e.timeout)
	defer stop()

	var pausedUntilMs int64 // A request that fails can have paused the purges too.
	report, err := retry.Value(retries, func() (restore.Report, error) {
		raw, err := c.Request(ctx, &req)
		if err != nil {
			return restore.Report{}, err
		}
		resp := raw.(*restore.Response)
		pausedUntilMs = max(pausedUntilMs, resp.PausedUntilMs)
		if resp.ErrorCode == 0 {
			return resp.Report, nil
		}
		err = kafkaproto.ErrorOf(resp.ErrorCode, resp.ErrorMessage)
		if errors.Is(err, kerr.KafkaStorageError) { // the broker has retried already
			err = failf(exitFailed, "%s", *kafkaproto.Message(err))
		}
		return restore.Report{}, err
	})

	report.PausedUntilMs = pausedUntilMs
	return report, mirrorError(err)
}

func writeRestore(w io.Writer, r restore.Report, color bool) {
	verb := map[restore.Stage]string{"": "would restore", restore.Done: "restored"}[r.Stage]
	writeTo(w, "%s cluster %s from backup %d of %s\n", cmp.Or(verb, "restoring"), quoteLine(r.Cluster), r.Backup.Sequence, backupTime(r.Backup.TimeMs))
	for _, line := range r.Lost {
		writeTo(w, "not restored: %s\n", quoteLine(line))
	}
	n := func(amount int, noun string) string { return count(int64(amount), noun) }
	c := r.Counts
	writeTo(w, "%s with %s, %s, %s, %s, %s, %s\n", n(c.Topics, "topic"), n(c.Partitions, "partition"), n(c.Views, "view"),
		n(c.Schemas, "schema"), n(c.Users, "user"), n(c.ACLs, "ACL"), n(c.Quotas, "quota"))
	writeTo(w, "positions of %s as of %s; %s of compacted topics to download\n", n(c.Groups, "group"), secondsText(r.Positions.TimeMs), bytesText(c.DownloadBytes))
	for _, line := range r.Changed {
		writeTo(w, "changed: %s\n", quoteLine(line))
	}
	writeTo(w, "every restore also loses what followed the last uploads and the backup; see `sluice docs reference/object-storage`\n")
	if r.Problem != "" {
		writeTo(w, "problem: %s\n", quoteLine(r.Problem))
	}
	writeRestoredPartitions(w, r.Partitions, color)
}

func writeRestoredPartitions(w io.Writer, partitions []restore.Partition, color bool) {
	var rows [][]string
	for _, p := range partitions {
		uploaded := "-"
		if p.UploadedMs > 0 {
			uploaded = secondsText(p.UploadedMs)
		}
		rows = append(rows, []string{p.Topic, fmt.Sprint(p.Partition), fmt.Sprint(p.Start), fmt.Sprint(p.End), uploaded})
	}
	if len(rows) > 0 {
		writeTo(w, "\n")
		writeTable(w, []string{"TOPIC", "PARTITION", "START", "END", "UPLOADED"}, rows, color)
	}
}
