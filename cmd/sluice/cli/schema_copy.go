package cli

import (
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
)

func (e *env) schemaCopyCommand() *cobra.Command {
	from := registryFlags{loginVar: "SLUICE_SCHEMA_FROM_USER_INFO"}
	to := registryFlags{loginVar: "SLUICE_SCHEMA_TO_USER_INFO"}
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "copy",
		Short: "Copy all schemas from one registry to another, with equal ids",
		Long: "An omitted --from or --to is the cluster's registry. The copy includes soft-deleted versions and each subject's\n" +
			"config and mode. Nothing changes if the registries conflict. Run it again to continue or update a copy.",
		Example: `  sluice schema copy --from http://old-registry:8081 --dry-run
  sluice schema copy --from http://old-registry:8081
  sluice schema copy --to https://other-registry:8081 --to-ca ca.pem`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(*cobra.Command, []string) error {
			if from.url == to.url {
				return usagef("specify two different registries with --from, --to or both")
			}
			source, err := e.openRegistry(from)
			if err != nil {
				return err
			}
			defer source.Close()
			destination, err := e.openRegistry(to)
			if err != nil {
				return err
			}
			defer destination.Close()
			return e.copySchemas(source, destination, dryRun)
		},
	}
	f := cmd.Flags()
	f.StringVar(&from.url, "from", "", "`URL` of the source (login: "+from.loginVar+")")
	f.StringVar(&to.url, "to", "", "`URL` of the destination (login: "+to.loginVar+")")
	f.StringVar(&from.ca, "from-ca", "", "CA `file` of the source (default: the system's)")
	f.StringVar(&to.ca, "to-ca", "", "CA `file` of the destination (default: the system's)")
	f.BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}

func (e *env) copySchemas(source, destination *schemas.Registry, dryRun bool) error {
	plan, err := schemas.PlanCopy(e.ctx, source, destination)
	if err != nil {
		return err
	}
	if plan.GlobalConfigKept {
		e.warn("the global configs differ; the destination keeps its own, because it has other subjects")
	}
	for _, name := range plan.UnknownHighest {
		e.warn("the source does not report the highest id of context %q; the destination may issue the id of a permanently deleted schema again", name)
	}
	if plan.Done() {
		if err := e.reportUnusable(plan); err != nil {
			return err
		}
		e.say("nothing to copy: the destination has all %s", count(int64(plan.Present), "version"))
		return nil
	}
	summary := fmt.Sprintf("%s, %s and the settings of %s", count(int64(len(plan.Missing)), "version"),
		count(int64(len(plan.Deletes)), "soft delete"), count(int64(len(plan.Subjects)), "subject"))
	if plan.GlobalConfig {
		summary = "the global config, " + summary
	}
	for _, name := range slices.Sorted(maps.Keys(plan.Reserve)) {
		summary += fmt.Sprintf(", and the highest id %s%d", name, plan.Reserve[name].ID)
	}
	if dryRun {
		for _, v := range plan.Missing {
			writeTo(e.stdout, "would copy %s (id %d)\n", v.Label(), v.ID)
		}
		writeTo(e.stdout, "would copy %s\n", summary)
		return nil
	}
	if err := plan.Apply(e.ctx); err != nil {
		return fmt.Errorf("%w; the copy is incomplete, and subjects may stay in IMPORT mode until you run it again", err)
	}
	if err := e.reportUnusable(plan); err != nil {
		return err
	}
	e.say("copied and verified %s", summary)
	return nil
}

func (e *env) reportUnusable(plan *schemas.CopyPlan) error {
	unusable, err := plan.Unusable(e.ctx)
	if len(unusable) == 0 {
		return err
	}
	for _, text := range unusable {
		e.warn("%s", text)
	}
	return fmt.Errorf("%s not usable in the destination; everything else is copied", count(int64(len(unusable)), "version"))
}
