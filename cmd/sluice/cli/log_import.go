package cli

import (
	"cmp"
	"errors"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/kraft"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// importedRow is one log of a directory that became ours.
type importedRow struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topic_id"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start_offset"`
	End       int64  `json:"end_offset"`
	Bytes     int64  `json:"bytes"`
}

func (e *env) logImportCommand() *cobra.Command {
	var form string
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:   "import DIR",
		Short: "Import the data directory of a stopped Kafka broker",
		Long: `Converts the directory of a single-broker KRaft cluster in place. Topics keep their ids, settings, offsets and
transaction outcomes. Group offsets, ACLs, SCRAM credentials and quotas are imported too.
Everything is verified before the first change. For a larger cluster, use "sluice mirror".
Run the command again after a crash, or to register the topics of a directory that an earlier release imported.
Work on a copy: Kafka cannot use the directory afterwards.`,
		Example: `  sluice log import /var/lib/kafka/data --dry-run
  cp -a /var/lib/kafka/data ./copy && sluice log import ./copy
  sluice log import ./copy --yes -o json`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return e.logImport(args[0], form, yes, dryRun) },
	}
	outputFlag(cmd, &form, formTable)
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "verify the directory and list its partitions without changing it")
	return cmd
}

func (e *env) logImport(dir, form string, yes, dryRun bool) error {
	if err := present(dir); err != nil {
		return err
	}
	if dryRun {
		e.warnOfOwner(dir)
	} else if warning, refusal := datadir.CheckRoot(dir); refusal != nil {
		return refusal
	} else if warning != nil {
		e.warnOfOwner(dir)
	}
	d, err := datadir.Open(dir)
	if err != nil {
		return failf(exitFailed, "cannot import %s (nothing was changed): %v", dir, err)
	}
	defer d.Close()

	verifying := e.startProgress("verifying", "partition", false)
	plan, err := kraft.Prepare(store.Options{FS: e.dataFS(d), Dir: dir, Clock: clock.System}, func(done, total int) {
		verifying.done.Store(int64(done))
		verifying.total.Store(int64(total))
	})
	verifying.stop()
	switch {
	case errors.Is(err, vfs.ErrLocked):
		return failf(exitConflict, "%s is in use by a broker; stop the broker first", dir)
	case errors.Is(err, kraft.ErrConflict):
		return failf(exitConflict, "cannot import %s (nothing was changed): %v", dir, err)
	case err != nil:
		return failf(exitFailed, "cannot import %s (nothing was changed): %v", dir, err)
	}
	defer func() { _ = plan.Close() }() // it only releases the lock
	for _, warning := range plan.Warnings {
		writeTo(e.stderr, "warning: %s\n", warning)
	}
	outcome := "would import"
	if !dryRun {
		what := dir + ": " + count(int64(len(plan.Logs)), "partition") + "; Kafka must not use it afterwards"
		if ok, err := e.confirm("import", []string{what}, yes, false); !ok {
			return err
		}
		importing := e.startProgress("importing", "partition", false)
		err := plan.Apply()
		importing.stop()
		if err = cmp.Or(d.Check(), err); err != nil {
			return failf(exitFailed, "the import of %s is incomplete; fix the cause and run the command again: %v", dir, err)
		}
		outcome = "imported"
	}
	var rows []importedRow
	for _, f := range plan.Logs {
		if form == formTable && f.End == 0 && meta.IsInternal(f.TP.Topic) { // They would scroll the warnings away.
			continue
		}
		rows = append(rows, importedRow{
			Topic: f.TP.Topic, TopicID: f.ID.Topic.String(), Partition: f.TP.Partition,
			Start: int64(f.Start), End: int64(f.End), Bytes: f.Bytes,
		})
	}
	if err := show(e, form, importedListing(), rows); err != nil {
		return err
	}
	e.say("%s %s, %s, %s and %s as node %d of cluster %s", outcome, count(int64(plan.Topics), "topic"), count(int64(plan.ACLs), "ACL"),
		count(int64(plan.Credentials), "SCRAM credential"), count(int64(plan.Quotas), "quota"), plan.Identity.NodeID, plan.Identity.ClusterID)
	if !dryRun {
		e.say("start the broker with: sluice serve server.properties --data %s", shellArg(dir))
	}
	return nil
}

func importedListing() listing[importedRow] {
	tp := func(r importedRow) string {
		return kafkaproto.TopicPartition{Topic: r.Topic, Partition: r.Partition}.String()
	}
	return listing[importedRow]{
		name: tp,
		columns: []column[importedRow]{
			{head: "PARTITION", cell: tp},
			{head: "START", cell: func(r importedRow) string { return strconv.FormatInt(r.Start, 10) }},
			{head: "END", cell: func(r importedRow) string { return strconv.FormatInt(r.End, 10) }},
			{head: "BYTES", cell: func(r importedRow) string { return strconv.FormatInt(r.Bytes, 10) }},
			{head: "TOPIC-ID", cell: func(r importedRow) string { return r.TopicID }, wide: true},
		},
	}
}
