package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/quotas"
	"github.com/sluicelog/sluice/controller/quota"
)

// quotaRow is one quota of an entity.
type quotaRow struct {
	Entity quota.Entity `json:"entity"`
	Quota  string       `json:"quota"`
	Value  float64      `json:"value"`
}

func (e *env) quotaCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "quota",
		Short: "Manage client quotas",
		Long: "A quota applies to user=NAME, client-id=NAME, both, or ip=ADDRESS. Write default-user, default-client-id or\n" +
			"default-ip for every name without a quota of its own. Each broker enforces a quota separately.",
		Example: `  sluice quota set user=alice producer_byte_rate=10MiB
  sluice quota list
  sluice quota explain user=alice client-id=billing`,
		Args: cobra.ArbitraryArgs,
		RunE: e.noun,
	}
	for _, sub := range []*cobra.Command{e.quotaSetCommand(), e.quotaListCommand(), e.quotaExplainCommand(), e.quotaDeleteCommand()} {
		sub.ValidArgsFunction, sub.Annotations = cobra.NoFileCompletions, map[string]string{clientVerb: "yes"}
		cmd.AddCommand(sub)
	}
	return cmd
}

func (e *env) quotaListCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List quotas",
		Example: `  sluice quota list
  sluice quota list -o name
  sluice quota list -o json`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return e.showQuotas(form, func(rules quotas.Rules) (rows []quotaRow) {
				for _, rule := range rules {
					for kind, limit := range rule.Limits {
						if limit != 0 {
							rows = append(rows, quotaRow{rule.Entity, quota.Kind(kind).String(), limit})
						}
					}
				}
				return rows
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (e *env) quotaExplainCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "explain ENTITY...",
		Short: "Show the quotas that apply to a client, and where each is set",
		Example: `  sluice quota explain user=alice client-id=billing
  sluice quota explain client-id=billing      # the user is ANONYMOUS
  sluice quota explain ip=192.0.2.7 -o json`,
		Args: e.minArgs(1, "a user, client id or IP address"),
		RunE: func(_ *cobra.Command, args []string) error {
			entity, rest, err := quotas.ParseEntity(args)
			switch {
			case err != nil:
				return err
			case len(rest) > 0:
				return usagef("unexpected argument %q", rest[0])
			case !entity.IP.IsSet() && !entity.User.IsSet():
				entity.User.Text = "ANONYMOUS"
			}
			if odd := quotas.CheckNames(entity); odd != nil {
				e.warn("%v", odd)
			}
			return e.showQuotas(form, func(rules quotas.Rules) (rows []quotaRow) {
				for kind, rule := range quota.Resolve(rules, entity) {
					if rule != nil {
						rows = append(rows, quotaRow{rule.Entity, quota.Kind(kind).String(), rule.Limits[kind]})
					}
				}
				return rows
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (e *env) showQuotas(form string, pick func(quotas.Rules) []quotaRow) error {
	return e.admin(func(ctx context.Context, c *client) error {
		rules, err := quotas.List(ctx, c.service())
		if err != nil {
			return err
		}
		entity := func(r quotaRow) string { return r.Entity.String() }
		return show(e, form, listing[quotaRow]{name: entity, columns: []column[quotaRow]{
			{head: "ENTITY", cell: entity},
			{head: "QUOTA", cell: func(r quotaRow) string { return r.Quota }},
			{head: "VALUE", cell: func(r quotaRow) string { return quotas.Format(r.Value) }},
		}}, pick(rules))
	})
}
