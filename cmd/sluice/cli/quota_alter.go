package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/cmd/sluice/ops/quotas"
	"github.com/sluicelog/sluice/controller/quota"
)

func (e *env) quotaSetCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "set ENTITY... QUOTA=VALUE...",
		Short: "Set quotas",
		Long: `Users and client ids:
  producer_byte_rate        bytes per second, such as 1048576 or 1MiB
  consumer_byte_rate        bytes per second
  request_percentage        request handling time, in percent of one core
  controller_mutation_rate  partitions created or deleted per second
IP addresses:
  connection_creation_rate  new connections per second`,
		Example: `  sluice quota set user=alice producer_byte_rate=10MiB consumer_byte_rate=20MiB
  sluice quota set default-user request_percentage=50
  sluice quota set default-ip connection_creation_rate=100`,
		Args: e.minArgs(2, "an entity and QUOTA=VALUE"),
		RunE: func(_ *cobra.Command, args []string) error {
			entity, settings, err := quotas.ParseEntity(args)
			if err != nil {
				return err
			}
			ops, err := quotas.ParseSettings(entity, settings)
			if err != nil {
				return fmt.Errorf("%w; see \"sluice quota set --help\"", err)
			}
			if doubt := access.DoubtQuota(entity); doubt != "" && quotas.CheckNames(entity) == nil {
				e.warn("%s", doubt)
			}
			return e.admin(func(_ context.Context, c *client) error { return e.alterQuotas(c, entity, ops) })
		},
	}
}

func (e *env) quotaDeleteCommand() *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:     "delete ENTITY... [QUOTA...]",
		Aliases: []string{"rm"},
		Short:   "Delete some or all quotas of an entity",
		Example: `  sluice quota delete user=alice              # prompts for confirmation
  sluice quota delete user=alice producer_byte_rate --yes
  sluice quota delete default-ip --dry-run    # preview only`,
		Args: e.minArgs(1, "an entity"),
		RunE: func(_ *cobra.Command, args []string) error {
			entity, keys, err := quotas.ParseEntity(args)
			if err != nil {
				return err
			}
			return e.admin(func(ctx context.Context, c *client) error {
				plan, err := quotas.PlanRemoval(ctx, c.service(), entity, keys)
				if err != nil {
					return err
				}
				var what []string
				for _, edit := range plan.Edits {
					what = append(what, fmt.Sprintf("%s: %s=%s", entity, edit.Key, plan.Values[edit.Key]))
				}
				if ok, err := e.confirm("delete quota", what, yes, dryRun); !ok {
					return err
				}
				return e.alterQuotas(c, entity, plan.Edits)
			})
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	return cmd
}

func (e *env) alterQuotas(c *client, entity quota.Entity, ops []quotas.Op) error {
	if err := e.timed(func(ctx context.Context) error { return quotas.Alter(ctx, c.service(), entity, ops) }); err != nil {
		return err
	}
	e.say("updated the quotas of %s", entity)
	return nil
}
