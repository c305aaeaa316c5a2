package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/unclean"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/vfs"
)

// recovery is one run of the recover command.
type recovery struct {
	*env
	lost                          []int32
	restored, survey, yes, dryRun bool
	adopt, rewind                 []string
	form                          string
	properties                    string
	overrides                     []string
	withoutBucket                 bool

	opened  []*datadir.Dir
	dirs    []*unclean.Directory
	surveys []*unclean.Survey
	bucket  bucket.Store // nil unless a partition is tiered and the settings name a store
}

func (e *env) recoverCommand() *cobra.Command {
	r := &recovery{env: e}
	cmd := &cobra.Command{
		Use:   "recover DIR|SURVEY...",
		Short: "Recover stopped brokers after quorum loss or a restore (may lose data)",
		Long: `Finds every partition that has no intact majority, including the metadata, continues it from its most complete
copy and lists the offsets that are lost. Copies with other records are set aside, never deleted.
A broker that is neither named nor in --lost counts as intact.
Each DIR is the data directory of a stopped broker. For brokers on several machines, first write a --survey of each,
then run the command on each machine with the surveys of the others. See "sluice docs operate/recover".`,
		Example: `  sluice recover /var/lib/sluice --dry-run
  sluice recover /var/lib/sluice --lost 2,3
  sluice recover /var/lib/sluice --adopt orders
  sluice recover /var/lib/sluice --properties server.properties
  sluice recover /var/lib/sluice --survey > broker1.json
  sluice recover /var/lib/sluice broker2.json broker3.json --restored
  cat broker*.json | sluice recover /var/lib/sluice - --lost 4,5 --yes`,
		Args: e.minArgs(1, "a data directory"),
		RunE: func(_ *cobra.Command, args []string) error {
			err := r.run(args)
			for _, d := range r.dirs {
				if closeErr := d.Close(); closeErr != nil {
					err = errors.Join(err, closeErr)
				}
			}
			for _, d := range r.opened {
				d.Close()
			}
			return err
		},
	}
	cmd.Flags().Int32SliceVar(&r.lost, "lost", nil, "ids of the brokers whose data is permanently gone")
	cmd.Flags().BoolVar(&r.restored, "restored", false, "the named brokers were restored from backups")
	cmd.Flags().StringSliceVar(&r.adopt, "adopt", nil, "forgotten topics to restore from their logs: TOPIC, TOPIC=NEWNAME or '*'")
	cmd.Flags().StringSliceVar(&r.rewind, "rewind", nil, "partitions to continue from their longest copy, even if deleted records return")
	cmd.Flags().StringVar(&r.properties, "properties", "", "the broker's settings file, for object storage and for lost ids")
	cmd.Flags().StringArrayVar(&r.overrides, "override", nil, "override a setting of that file, as key=value; may be repeated")
	cmd.Flags().BoolVar(&r.withoutBucket, "without-bucket", false, "recover tiered partitions even if their newest uploads cannot be read")
	cmd.Flags().BoolVar(&r.survey, "survey", false, "only print a description of DIR for use on another machine")
	cmd.Flags().BoolVar(&r.dryRun, "dry-run", false, "only list what would be lost")
	cmd.Flags().BoolVarP(&r.yes, "yes", "y", false, "skip the confirmation prompt")
	outputFlag(cmd, &r.form, formTable)
	return cmd
}

func (r *recovery) run(args []string) error {
	if r.survey && (len(args) > 1 || r.restored || len(r.lost)+len(r.adopt)+len(r.rewind) > 0) {
		return usagef("--survey takes one data directory, and none of --lost, --restored, --adopt and --rewind")
	}
	for _, name := range r.paths(args) {
		if err := r.load(filepath.Clean(name)); err != nil {
			return err
		}
	}
	if err := r.loadInput(args); err != nil {
		return err
	}
	if err := r.checkPaths(); err != nil {
		return err
	}
	if len(r.dirs) == 0 && !r.dryRun {
		return usagef("name a data directory, or pass --dry-run to see the plan for these surveys")
	}
	if r.survey {
		return writeJSON(r.stdout, r.surveys[0], "")
	}
	facts := unclean.Facts{Restored: r.restored, Adopt: r.adopt, Rewind: r.rewind, WithoutBucket: r.withoutBucket}
	if tiered := unclean.TieredPartitions(r.surveys); len(tiered) > 0 {
		closeIdle, err := r.openBucket()
		if err != nil {
			return err
		}
		defer closeIdle()
		if r.bucket != nil {
			if facts.Bucket, err = unclean.ReadBucket(r.ctx, r.bucket, tiered); err == nil {
				err = unclean.CompareSamples(r.ctx, r.bucket, r.surveys, facts.Bucket)
			}
		}
		if err != nil && !r.withoutBucket {
			return fmt.Errorf("read object storage: %w; repeat the command, or give up newer uploads with --without-bucket", err)
		}
	}
	for _, id := range r.lost {
		facts.Lost = append(facts.Lost, kafkaproto.NodeID(id))
	}
	plan, err := unclean.NewPlan(r.surveys, facts)
	if err != nil {
		return usagef("%w", err)
	}
	if plan, err = plan.Refine(r.dirs); err != nil {
		return err
	}
	if len(plan.Steps) > 0 || r.form != formTable {
		if err := show(r.env, r.form, recoveryListing(), plan.Steps); err != nil {
			return err
		}
	}
	if plan.Unconfirmed && r.form == formTable {
		for _, change := range plan.Steps[0].Undone {
			writeTo(r.stdout, "undone: %s\n", change)
		}
	}
	return r.apply(plan)
}

func (r *recovery) settingsFiles() []string {
	if r.properties == "" {
		return nil
	}
	return []string{r.properties}
}

// openBucket opens the store that the settings or the environment name, if any.
func (r *recovery) openBucket() (closeIdle func(), err error) {
	r.bucket, closeIdle, err = r.openStore(r.settingsFiles(), r.overrides)
	return closeIdle, err
}

// settings gives the ids that no file has any more.
func (r *recovery) settings() (*config.Static, error) {
	layers, err := r.layers(r.settingsFiles(), r.overrides)
	if err != nil {
		return nil, err
	}

	loaded, err := r.brokerConfig(layers, "")
	return loaded.Static, err
}

// load opens a data directory or reads a survey.
func (r *recovery) load(name string) error {
	if err := present(name); err != nil {
		return err
	}
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		if err := datadir.CheckOwner(name); err != nil {
			return failf(exitFailed, "%w", err)
		}
		opened, err := datadir.Open(name)
		if err != nil {
			return err
		}
		r.opened = append(r.opened, opened)
		if err := checkStopped(name); err != nil {
			return err
		}
		r.say("verifying %s", name)
		d, err := unclean.Open(datadir.FS(r.dataFS(opened), name), name, r.settings)
		if errors.Is(err, vfs.ErrLocked) {
			return failf(exitConflict, "%s is in use by a broker, or is named twice; stop the broker first", name)
		}
		if err == nil {
			r.dirs, r.surveys = append(r.dirs, d), append(r.surveys, d.Survey)
		}
		return err
	}
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	s, err := unclean.ReadSurvey(f)
	if err = errors.Join(err, f.Close()); err != nil {
		return usagef("%s: %w", name, err)
	}
	r.surveys = append(r.surveys, s)
	return nil
}

// checkPaths fails if a path no longer leads to the data directory that was surveyed.
func (r *recovery) checkPaths() error {
	for _, d := range r.opened {
		if err := d.Check(); err != nil {
			return err
		}
	}
	return nil
}

func (r *recovery) apply(plan *unclean.Plan) error {
	var recovered, skipped int64
	for _, s := range plan.Steps {
		if s.Broker >= 0 {
			recovered++
		} else if !s.Deferred {
			skipped++
		}
	}
	var what []string
	for _, d := range r.dirs {
		if names := d.Removed(); len(names) > 0 {
			what = append(what, fmt.Sprintf("the removed files of broker %d (%s)", d.Survey.Broker, strings.Join(names, ", ")))
		}
	}
	if recovered > 0 {
		what = append(what, count(recovered, "partition")+", giving up the listed offsets")
	}
	for _, id := range plan.Rejoin {
		what = append(what, fmt.Sprintf("broker %d as a new incarnation, which copies what it lacks from the others", id))
	}
	for _, c := range plan.Corrupt {
		what = append(what, fmt.Sprintf("%s on broker %d from its intact replicas (%.300q)", c.Partition, c.Broker, c.Problem))
	}
	switch {
	case len(what) == 0 && skipped == 0:
		r.say("nothing to recover: every partition has an intact majority, provided that the brokers not named here are intact")
	case len(what) == 0:
	case r.dryRun:
		r.say("would recover %s", strings.Join(what, "; "))
	default:
		for _, d := range r.dirs {
			if !d.IsLocked() {
				r.say("broker %d has no %s file, so make sure that it is stopped: this command cannot notice a broker of "+
					"release 0.11 or older, or one on another machine", d.Survey.Broker, lockName)
			}
		}
		if ok, err := r.confirm("recover", what, r.yes, false); !ok {
			return err
		}
		if err := r.checkPaths(); err != nil { // The prompt may have waited for long.
			return err
		}
		for _, d := range r.dirs {
			if err := d.RestoreFiles(); err != nil {
				return err
			}
		}
		if err := plan.Download(r.ctx, r.bucket, r.dirs); err != nil {
			return err
		}
		err := plan.Apply(r.dirs, time.Now())
		if err = cmp.Or(r.checkPaths(), err); err != nil {
			return fmt.Errorf("%w; run the command again before starting any broker", err)
		}
		if len(r.surveys) > len(r.dirs) {
			r.say("done; start the brokers once the command has run on the data directory of each named broker")
		} else {
			r.say("done; start the brokers")
		}
		if plan.Unconfirmed {
			r.say("changes to settings may be lost, so %s", awaitsConfirmation)
		}
	}
	if skipped > 0 {
		return failf(exitFailed, "skipped %s; the list gives the next step", count(skipped, "partition"))
	}
	return nil
}

func recoveryListing() listing[unclean.Step] {
	name := func(s unclean.Step) string { return s.Partition }
	unlessSkipped := func(cell func(unclean.Step) string) func(unclean.Step) string {
		return func(s unclean.Step) string {
			if s.Broker < 0 {
				return "-"
			}
			return cell(s)
		}
	}
	return listing[unclean.Step]{name: name, columns: []column[unclean.Step]{
		{head: "PARTITION", cell: name},
		{head: "BROKER", cell: unlessSkipped(func(s unclean.Step) string { return fmt.Sprint(s.Broker) })},
		{head: "KEPT", cell: unlessSkipped(func(s unclean.Step) string { return offsetSpan(s.Start, s.End) })},
		{head: "LOST", cell: unlessSkipped(lostOffsets)},
		{head: "NOTE", cell: recoveryNote},
	}}
}

func offsetSpan(start, end kafkaproto.Offset) string {
	if start >= end {
		return "none"
	}
	return fmt.Sprintf("%d-%d", start, end-1)
}

func offsetSpans(ranges []salvage.Range) []string {
	var spans []string
	for _, r := range ranges {
		spans = append(spans, offsetSpan(r.Start, r.End))
	}
	return spans
}

func lostOffsets(s unclean.Step) string {
	return strings.Join(append(offsetSpans(s.Lost), fmt.Sprintf("any from %d", s.KnownEnd)), ", ")
}

func recoveryNote(s unclean.Step) string {
	var notes []string
	if s.Note != "" {
		notes = append(notes, s.Note)
	}
	if s.Directory != "" && s.Directory != s.Partition {
		notes = append(notes, "continues from "+s.Directory)
	}
	if s.Uploaded.Len() > 0 {
		notes = append(notes, "object storage has "+offsetSpan(s.Uploaded.Start, s.Uploaded.End))
	}
	for _, kept := range s.SetAside {
		held := cmp.Or(strings.Join(offsetSpans(kept.Offsets), ", "), "files")
		notes = append(notes, fmt.Sprintf("broker %d keeps %s in %s", kept.Broker, held, kept.Directory))
	}
	return strings.Join(notes, "; ")
}
