package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

func (e *env) remoteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remote",
		Short: "Test, inspect, verify and claim the object storage",
		Example: `  sluice remote status
  sluice remote verify orders
  sluice remote claim --dry-run`,
		Args: cobra.ArbitraryArgs,
		RunE: e.noun,
	}
	cmd.AddCommand(e.remoteCheckCommand(), e.remoteStatusCommand(), e.remoteBackupsCommand(), e.remoteVerifyCommand(), e.remotePruneCommand(),
		e.remoteClaimCommand())
	return cmd
}

func (e *env) remoteStatusCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "status [TOPIC...]",
		Short: "Show the ownership, the last backup, and each partition's sizes and upload lag",
		Example: `  sluice remote status
  sluice remote status orders
  sluice remote status -o json`,
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.admin(func(_ context.Context, c *client) error {
				status := func(ctx context.Context, some []string) ([]objects.Report, error) {
					report, err := objects.Status(ctx, c.service(), some...)
					return []objects.Report{report}, err
				}
				reports, names, failed := forNames(e, args, status)
				if len(reports) == 0 {
					return failed
				}
				if len(reports) > 1 { // The topics passed in several parts, and the output is one report.
					if err := e.timed(func(ctx context.Context) (err error) { reports, err = status(ctx, names); return err }); err != nil {
						return errors.Join(err, failed)
					}
				}
				l := listing[objects.Report]{name: func(r objects.Report) string { return r.URL }, single: true, text: e.remoteStatusText}
				return errors.Join(show(e, form, l, reports), failed)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (e *env) remoteStatusText(w io.Writer, _ bool, one []objects.Report) {
	r, backup := one[0], "none yet"
	if r.LastBackupMs > 0 {
		backup = backupTime(r.LastBackupMs)
	}
	var states []string
	for _, b := range r.Brokers {
		states = append(states, fmt.Sprintf("%s on broker %d", b.Ownership, b.ID))
	}
	if r.Owned() {
		states = []string{remotestorage.Owned}
	}
	writeTo(w, "url: %s\nownership: %s\nlast backup: %s\ndeleted topics to purge: %d\n", r.URL, strings.Join(states, ", "), backup, r.PendingPurges)
	if r.Restoring {
		writeTo(w, "restore: running; sluice cluster restore shows its progress\n")
	}
	if len(r.NoBackup) > 0 {
		writeTo(w, "topics without a backup: %s\n  to do: sluice topic alter TOPIC -c %s=true\n", strings.Join(r.NoBackup, ", "), config.RemoteEnableKey)
	}
	var rows [][]string
	for _, p := range r.Partitions {
		tier := &p.Tier
		if p.Leader < 0 {
			tier = nil
		}
		rows = append(rows, append([]string{p.Topic, strconv.Itoa(int(p.Partition)), known(int64(p.Leader))}, tierCells(tier)...))
	}
	if len(rows) > 0 {
		writeTo(w, "\n")
		writeTable(w, append([]string{"TOPIC", "PARTITION", "LEADER"}, tierHeads...), rows, e.colorful(e.stdout))
	}
	for _, p := range r.Partitions {
		if p.State == "retrying" && len(r.Problems) == 0 {
			writeTo(w, "note: %s/%d is retrying: %s\n", p.Topic, p.Partition, p.Reason)
			break
		}
	}
	for _, p := range r.Problems {
		writeTo(w, "problem on broker %s: %s\n", ids(p.Brokers), p.Text)
	}
}

var tierHeads = []string{"LOCAL-START", "UPLOADED-END", "LOCAL", "REMOTE", "PENDING", "UPLOAD-LAG", "UPLOADS"}

// tierCells has the columns of tierHeads. A nil tier is unknown.
func tierCells(t *remotestorage.Tier) []string {
	if t == nil {
		return strings.Fields(strings.Repeat("- ", len(tierHeads)))
	}
	return []string{
		known(t.LocalStart), known(t.UploadedEnd), bytesText(t.LocalBytes), bytesText(t.RemoteBytes), bytesText(t.PendingBytes),
		units.Duration(t.LagMs, time.Millisecond).Round(time.Second).String(), t.State,
	}
}

func (e *env) remoteVerifyCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "verify [TOPIC...]",
		Short: "Download and check every object; fail if one is missing or corrupt",
		Example: `  sluice remote verify
  sluice remote verify orders
  sluice remote verify -o json`,
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			return e.adminFor(0, func(ctx context.Context, c *client) error {
				v, err := objects.Verify(ctx, c.service(), args, e.timeout)
				if err != nil && len(v.Bad) == 0 {
					return err
				}
				l := listing[objects.Verification]{names: badKeys, single: true, text: verificationText}
				if showErr := show(e, form, l, []objects.Verification{v}); err == nil {
					err = showErr
				}
				if err == nil && len(v.Bad) > 0 {
					err = failf(exitFailed, "%s missing or corrupt", count(int64(len(v.Bad)), "object"))
				}
				return err
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func badKeys(v objects.Verification) (keys []string) {
	for _, bad := range v.Bad {
		keys = append(keys, bad.Key)
	}
	return keys
}

func verificationText(w io.Writer, _ bool, one []objects.Verification) {
	v := one[0]
	for _, bad := range v.Bad {
		if bad.Topic == "" {
			writeTo(w, "bad: %s\n", bad.Reason)
		} else {
			writeTo(w, "bad: %s/%d, offsets %d to %d: %s\n", bad.Topic, bad.Partition, bad.Base, bad.Next-1, bad.Reason)
		}
	}
	if len(v.UnknownTopics) > 0 {
		writeTo(w, "note: %s\n", unknownText(v.UnknownTopics))
	}
	if len(v.DeletedTopics) > 0 {
		writeTo(w, "note: the objects of %s await their purge: %s\n", count(int64(len(v.DeletedTopics)), "deleted topic"), wording.SomeOf(v.DeletedTopics))
	}
	for _, late := range v.Late {
		writeTo(w, "note: sluice remote prune %s deletes %s\n", late.Topic, lateText(late))
	}
	writeTo(w, "checked %s (%s) of %s\n", count(v.Objects, "object"), bytesText(v.Bytes), count(int64(v.Partitions), "partition"))
}

func unknownText(topicIDs []string) string {
	return fmt.Sprintf("the objects of %s belong to no topic, and only sluice remote prune --topic-id deletes them: %s",
		count(int64(len(topicIDs)), "topic id"), wording.SomeOf(topicIDs))
}

func lateText(l objects.Late) string {
	return fmt.Sprintf("%s (%s) that a restore has left out of %s/%d", count(l.Objects, "late object"), bytesText(l.Bytes), l.Topic, l.Partition)
}

func (e *env) remotePruneCommand() *cobra.Command {
	var yes, dryRun bool
	var topicIDs []string
	cmd := &cobra.Command{
		Use:   "prune [TOPIC...]",
		Short: "Delete the old cluster's objects that a restore has left out",
		Example: `  sluice remote prune --dry-run
  sluice remote prune orders --yes
  sluice remote prune --topic-id q1Sh-9_ISia_zwGINzRvyQ`,
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			byID := cmd.Flags().Changed("topic-id")
			if byID && (len(args) > 0 || len(topicIDs) == 0) {
				return usagef("--topic-id needs an id, and cannot be combined with topics")
			}
			return e.adminFor(0, func(ctx context.Context, c *client) error {
				if byID {
					return e.remotePruneTopics(ctx, c, topicIDs, yes, dryRun)
				}
				return e.remotePrune(ctx, c, args, yes, dryRun)
			})
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "list the objects and change nothing")
	cmd.Flags().StringSliceVar(&topicIDs, "topic-id", nil, "instead delete all objects of the deleted or unknown topic with this `ID`")
	return cmd
}

func (e *env) remotePrune(ctx context.Context, c *client, topics []string, yes, dryRun bool) error {
	found, err := objects.FindLate(ctx, c.service(), topics, e.timeout)
	if err != nil {
		return err
	}
	if len(found.UnknownTopics) > 0 {
		e.say("note: %s", unknownText(found.UnknownTopics))
	}
	all := found.Late
	if len(all) == 0 {
		e.say("there are no late objects")
		return nil
	}
	var what []string
	for _, late := range all {
		what = append(what, lateText(late))
	}
	if ok, err := e.confirmWith("They can have the only copy of lost records. ", "delete", what, yes, dryRun); !ok {
		return err
	}
	for _, late := range all {
		if err := objects.Prune(ctx, c.service(), late, e.timeout); err != nil {
			return fmt.Errorf("prune %s/%d: %w", late.Topic, late.Partition, err)
		}
	}
	return nil
}

func (e *env) remotePruneTopics(ctx context.Context, c *client, topicIDs []string, yes, dryRun bool) error {
	var present, what []string
	for _, id := range topicIDs {
		if _, err := kafkaproto.ParseTopicID(id); err != nil {
			return usagef("%v; sluice remote verify lists the ids", err)
		}
		plan, err := objects.PlanPruneTopic(ctx, c.service(), id, e.timeout)
		if err != nil {
			return fmt.Errorf("topic id %q: %w", id, err)
		}
		if plan.Objects == 0 {
			e.say("topic id %s has no objects", id)
			continue
		}
		if plan.Topic != "" {
			e.say("topic id %s belonged to topic %q", id, plan.Topic)
		}
		present = append(present, id)
		what = append(what, fmt.Sprintf("%s (%s) of topic id %s", count(plan.Objects, "object"), bytesText(plan.Bytes), id))
	}
	if len(present) == 0 {
		return nil
	}

	e.warnOfPause(ctx, c)
	if ok, err := e.confirmWith("No earlier backup can then restore those records. ", "delete", what, yes, dryRun); !ok {
		return err
	}
	for _, id := range present {
		if err := objects.PruneTopic(ctx, c.service(), id, e.timeout); err != nil {
			return fmt.Errorf("topic id %q: %w", id, err)
		}
	}
	return nil
}

func (e *env) remoteClaimCommand() *cobra.Command {
	var yes, dryRun, force bool
	cmd := &cobra.Command{
		Use:   "claim",
		Short: "Make this cluster the only writer of its object storage prefix",
		Long: `Make this cluster the only writer of its object storage prefix.

Any other cluster that uses the prefix stops uploading. This cluster resumes its uploads and deletions after three
times the longer sluice.remote.owner.interval.ms of the two, and the command waits for that.`,
		Example: `  sluice remote claim --dry-run
  sluice remote claim
  sluice remote claim --yes`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			return e.adminFor(0, func(ctx context.Context, c *client) error { return e.remoteClaim(ctx, c, yes, dryRun, force) })
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the current owner and change nothing")
	cmd.Flags().BoolVar(&force, "force", false, "claim a prefix that lacks this cluster's manifests or has later ones")
	return cmd
}

func (e *env) remoteClaim(ctx context.Context, c *client, yes, dryRun, force bool) error {
	planning, cancel := context.WithTimeout(ctx, e.timeout)
	defer cancel()
	plan, err := objects.PlanClaim(planning, c.service())
	if err != nil {
		return err
	}
	if plan.Owned() {
		e.say("this cluster already owns %s", plan.URL)
		return nil
	}
	for _, p := range plan.Problems {
		e.say("broker %s: %s", ids(p.Brokers), p.Text)
	}
	if !force {
		if err := objects.CheckManifests(ctx, c.service(), plan, e.timeout); err != nil {
			return fmt.Errorf("%w; --force skips this check", err)
		}
	}
	if ok, err := e.confirm("claim", []string{plan.URL + ", which stops the uploads of any other cluster there"}, yes, dryRun); !ok {
		return err
	}
	e.say("waiting about %v until the previous owner can no longer write", plan.Lease())
	ctx, cancel = context.WithTimeout(ctx, units.Add(2*plan.Lease(), e.timeout))
	defer cancel()
	if err := objects.Claim(ctx, c.service(), e.timeout); err != nil {
		return err
	}
	e.say("this cluster owns %s", plan.URL)
	return nil
}
