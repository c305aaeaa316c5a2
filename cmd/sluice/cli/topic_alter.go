package cli

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/ops/loss"
	"github.com/sluicelog/sluice/cmd/sluice/ops/objects"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
)

// alterFlags are the changes that topic alter and config set share.
type alterFlags struct {
	set, unset, add, sub []string
	dryRun, yes          bool
}

func (a *alterFlags) bind(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringArrayVar(&a.unset, "unset", nil, "reset a setting to its default; may be repeated")
	f.StringArrayVar(&a.add, "append", nil, "add a value to a list setting, as key=value")
	f.StringArrayVar(&a.sub, "subtract", nil, "remove a value from a list setting, as key=value")
	f.BoolVar(&a.dryRun, "dry-run", false, "validate the change without applying it")
	f.BoolVarP(&a.yes, "yes", "y", false, "skip the confirmation prompt for settings that delete records, and the delay of --unset")
}

// changes checks the flags and gives them as the protocol has them.
func (a *alterFlags) changes(r settings.Resource) ([]kadm.AlterConfig, error) {
	var out []kadm.AlterConfig
	for _, k := range a.unset {
		if err := r.CheckKey(k); err != nil {
			return nil, err
		}
		out = append(out, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: k})
	}
	for _, group := range []struct {
		flag string
		args []string
		op   kadm.IncrementalOp
	}{
		{"--config", a.set, kadm.SetConfig}, {"--append", a.add, kadm.AppendConfig},
		{"--subtract", a.sub, kadm.SubtractConfig},
	} {
		pairs, err := keyValues(group.flag, group.args)
		if err != nil {
			return nil, err
		}
		for _, p := range pairs {
			if p[1], err = r.Parse(p[0], p[1]); err != nil {
				return nil, err
			}
			out = append(out, kadm.AlterConfig{Op: group.op, Name: p[0], Value: &p[1]})
		}
	}
	if len(out) == 0 {
		return nil, usagef("nothing to change: specify key=value or --unset KEY")
	}
	return out, nil
}

func (e *env) topicAlterCommand() *cobra.Command {
	var a alterFlags
	cmd := &cobra.Command{
		Use:   "alter TOPIC...",
		Short: "Change a topic's settings",
		Example: `  sluice topic alter orders --config retention.ms=7d --config retention.bytes=10GiB
  sluice topic alter orders --config cleanup.policy=compact --unset retention.ms
  sluice topic alter orders --config sluice.durability=strict --dry-run`,
		Args:              e.minArgs(1, "a topic name"),
		ValidArgsFunction: e.completeTopics,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if i := slices.IndexFunc(args, func(arg string) bool { return strings.Contains(arg, "=") }); i >= 0 {
				return usagef("%q is not a topic name; to change a setting, write --config %s", args[i], shellArg(args[i]))
			}
			changes, err := a.changes(settings.Topic(""))
			if err != nil {
				return err
			}
			return e.admin(func(ctx context.Context, c *client) error {
				if cmd.Flag("regex").Value.String() == "true" {
					if args, err = withoutViews(ctx, c, args); err != nil {
						return err
					}
				}
				return e.topicAlter(ctx, c, args, changes, a)
			})
		},
	}
	cmd.Flags().StringArrayVarP(&a.set, "config", "c", nil, "topic setting, as key=value; may be repeated")
	a.bind(cmd)
	_ = cmd.RegisterFlagCompletionFunc("config", completeTopicKeys)
	_ = cmd.RegisterFlagCompletionFunc("unset", completeTopicKeys)
	return cmd
}

func (e *env) topicAlter(ctx context.Context, c *client, names []string, changes []kadm.AlterConfig, a alterFlags) error {
	if _, err := topicDetails(ctx, c, names); err != nil {
		return err
	}
	var errs []error
	for _, name := range names {
		errs = append(errs, e.alter(c, settings.Topic(name), changes, a))
	}
	return errors.Join(errs...)
}

// alter asks for a confirmation only at a terminal. A script that names a setting gets a warning, because it cannot answer.
// Its removals count as confirmed only with --yes.
func (e *env) alter(c *client, r settings.Resource, changes []kadm.AlterConfig, a alterFlags) error {
	var lost, tiered []string
	var refusal error
	_ = e.timed(func(ctx context.Context) error { // The change may be what repairs the cluster, so it does not depend on the check.
		report := loss.Estimate(ctx, c.service(), r, changes)
		lost, refusal = report.Lost, report.Refusal
		if !a.dryRun {
			tiered = report.Tiered
		}
		return nil
	})
	if refusal != nil {
		return refusal
	}

	sent := changes
	if a.yes || (len(lost) > 0 && e.interactive()) {
		sent = settings.Confirmed(changes)
	}
	send := func(dryRun bool) error {
		return e.timed(func(ctx context.Context) error { return settings.Alter(ctx, c.service(), r, sent, dryRun) })
	}

	if len(lost) > 0 && !a.dryRun && !a.yes && e.interactive() {
		if err := send(true); err != nil {
			return err
		}
		if _, err := e.confirm("delete", lost, false, false); err != nil {
			return err
		}
		lost = nil
	}
	advise := e.undoAdvice(c, tiered, objects.DeletedRecords)
	if err := send(a.dryRun); err != nil {
		return err
	}
	for _, what := range lost {
		if a.dryRun {
			e.say("would delete %s", what)
		} else if !a.yes || strings.Contains(what, loss.WholeSegments) {
			e.warn("this deletes %s", what)
		}
	}
	verb := "changed"
	if a.dryRun {
		verb = "would change"
	}
	e.say("%s %s of %s", verb, count(int64(len(changes)), "setting"), r)
	advise(tiered)
	e.warnOfSettings(c, r, changes)
	return nil
}
