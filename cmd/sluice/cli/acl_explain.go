package cli

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/calls/aclwire"
	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/controller/acl"
)

func (e *env) aclExplainCommand() *cobra.Command {
	var f aclFlags
	var form string
	var memberOf []string
	cmd := &cobra.Command{
		Use:   "explain",
		Short: "Show whether an operation is allowed, and the rule that decides",
		Long: `Asks a broker's authorizer to decide, so the result includes super.users and allow.everyone.if.no.acl.found.
The default is your own principal and address, and every operation of the resource.
You have the groups of your token. A broker does not know those of another user, so give them with --member-of.
It also names the views, queues and mirrors that use the resource with the permissions of their authors.
The exit status is 5 if an operation given with --operation is denied.`,
		Example: `  sluice acl explain --principal alice --topic orders
  sluice acl explain --principal alice --operation read --topic orders --group billing --host 10.0.0.7
  sluice acl explain --principal alice --member-of billing --member-of interns --topic orders
  sluice acl explain --cluster -o json`,
		RunE: func(*cobra.Command, []string) error {
			if len(f.resources) == 0 || len(f.principals) > 1 || len(f.hosts) > 1 {
				return usagef("give a resource, such as --topic or --cluster, and at most one --principal and --host")
			}
			return e.admin(func(ctx context.Context, c *client) error { return e.explainACLs(ctx, c, &f, memberOf, form) })
		},
	}
	f.register(cmd, "client IP `address`")
	cmd.Flags().StringArrayVar(&memberOf, "member-of", nil, "decide for a member of this `group` of users, and of no others; repeatable")
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (e *env) explainACLs(ctx context.Context, c *client, f *aclFlags, memberOf []string, form string) error {
	type row = aclwire.Explanation
	var rows []row
	var denied error
	for _, r := range f.resources {
		ops := f.operations
		if len(ops) == 0 || slices.Contains(ops, acl.All) {
			ops = r.Type.Operations()
		}
		for _, op := range ops {
			x, err := access.Explain(ctx, c.service(), cmp.Or(f.principals...), cmp.Or(f.hosts...), op, r, memberOf...)
			if err != nil {
				return err
			}
			if rows = append(rows, x); !x.Allowed && len(f.operations) > 0 {
				denied = failf(exitDenied, "%s on %q is denied", op, r)
			}
		}
	}
	e.say("principal %s%s from %s", rows[0].Principal, authors.InGroups(rows[0].Groups), rows[0].Host)
	said := make(map[authors.Job]bool)
	for _, x := range rows {
		for _, j := range x.Jobs {
			if !said[j] {
				said[j] = true
				e.say("%s", j.State())
			}
		}
	}
	decision := func(x row) string { return map[bool]string{true: "allowed", false: "denied"}[x.Allowed] }
	return cmp.Or(show(e, form, listing[row]{
		name: decision, untruncated: true,
		columns: []column[row]{
			{head: "RESOURCE", cell: func(x row) string { return x.Resource }},
			{head: "OPERATION", cell: func(x row) string { return x.Operation }},
			{head: "DECISION", cell: decision},
			{head: "RULE", cell: func(x row) string { return x.Rule }},
		},
	}, rows), denied)
}
