package cli

import (
	"cmp"
	"context"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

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
			return e.showQuotas(form, func(rules quotaRules) (rows []quotaRow) {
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
			entity, rest, err := parseQuotaEntity(args)
			switch {
			case err != nil:
				return err
			case len(rest) > 0:
				return usagef("unexpected argument %q", rest[0])
			case !entity.IP.IsSet() && !entity.User.IsSet():
				entity.User.Text = "ANONYMOUS"
			}
			return e.showQuotas(form, func(rules quotaRules) (rows []quotaRow) {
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

func (e *env) showQuotas(form string, pick func(quotaRules) []quotaRow) error {
	return e.admin(func(ctx context.Context, c *client) error {
		rules, err := describeQuotas(ctx, c)
		if err != nil {
			return err
		}
		entity := func(r quotaRow) string { return r.Entity.String() }
		return show(e, form, listing[quotaRow]{name: entity, columns: []column[quotaRow]{
			{head: "ENTITY", cell: entity},
			{head: "QUOTA", cell: func(r quotaRow) string { return r.Quota }},
			{head: "VALUE", cell: func(r quotaRow) string { return quotaValue(r.Value) }},
		}}, pick(rules))
	})
}

func quotaValue(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

type quotaRules []quota.Rule

// Quota implements quota.Store.
func (rules quotaRules) Quota(entity quota.Entity) *quota.Rule {
	for i := range rules {
		if rules[i].Entity == entity {
			return &rules[i]
		}
	}
	return nil
}

// askController prefers the controller, so that a command sees the changes of the previous one.
func askController(ctx context.Context, c *client, req kmsg.Request) (kmsg.Response, error) {
	if cluster, err := c.adm.BrokerMetadata(ctx); err == nil {
		if resp, err := c.Broker(int(cluster.Controller)).Request(ctx, req); err == nil {
			return resp, nil
		}
	}
	return c.Request(ctx, req)
}

func describeQuotas(ctx context.Context, c *client) (quotaRules, error) {
	const action = "describe quotas"
	raw, err := askController(ctx, c, kmsg.NewPtrDescribeClientQuotasRequest())
	if err != nil {
		return nil, kafkaf(action, err, "")
	}
	resp := raw.(*kmsg.DescribeClientQuotasResponse)
	rules := make(quotaRules, len(resp.Entries))
	err = kerr.ErrorForCode(resp.ErrorCode)
	for i, entry := range resp.Entries {
		for _, part := range entry.Entity {
			err = cmp.Or(err, rules[i].Entity.Add(part.Type, part.Name))
		}
		for _, v := range entry.Values {
			err = cmp.Or(err, rules[i].Limits.Set(rules[i].Entity, v.Key, new(quotaValue(v.Value))))
		}
	}
	return rules, kafkaf(action, err, "")
}
