package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/controller/acl"
)

// aclSelection holds the flags that select existing ACLs.
type aclSelection struct {
	aclFlags
	pattern    acl.Pattern
	permission acl.Permission
}

func (f *aclSelection) register(cmd *cobra.Command, pattern acl.Pattern) {
	f.aclFlags.register(cmd, "the `address` in the ACL")
	f.pattern, f.permission = pattern, acl.AnyPermission
	help := "pattern `type`: literal, prefixed, any (both), match (all that apply); default " + strings.ToLower(pattern.String())
	cmd.Flags().Func("pattern", help, func(name string) (err error) {
		f.pattern, err = parseACLEnum(name, acl.AnyPattern, acl.Prefixed)
		return err
	})
	cmd.Flags().Func("permission", "permission `type`: allow or deny", func(name string) (err error) {
		f.permission, err = parseACLEnum(name, acl.AnyPermission, acl.Allow)
		return err
	})
}

func (e *env) aclListCommand() *cobra.Command {
	var f aclSelection
	var form string
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List ACLs",
		Example: `  sluice acl list
  sluice acl list --topic orders       # includes the prefixed and wildcard ACLs that apply
  sluice acl list --principal alice -o json`,
		RunE: func(*cobra.Command, []string) error {
			return e.admin(func(ctx context.Context, c *client) error {
				found, err := f.find(ctx, c)
				if err != nil {
					return err
				}
				return e.showACLs(form, found)
			})
		},
	}
	f.register(cmd, acl.Match)
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (f *aclSelection) find(ctx context.Context, c *client) ([]acl.Binding, error) {
	return access.ACLs(ctx, c.service(), access.Filter{
		Principals: f.principals, Hosts: f.hosts, Resources: f.resources, Operations: f.operations,
		Pattern: f.pattern, Permission: f.permission,
	})
}
