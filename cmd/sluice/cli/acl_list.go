package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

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

// find returns the selected ACLs in order.
func (f *aclSelection) find(ctx context.Context, c *client) (found []acl.Binding, err error) {
	resources := f.resources
	if len(resources) == 0 {
		resources = []acl.Resource{{Type: acl.AnyType}}
	}
	for _, r := range resources {
		req := &kmsg.DescribeACLsRequest{
			ResourceType: kmsg.ACLResourceType(r.Type), ResourcePatternType: kmsg.ACLResourcePatternType(f.pattern),
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionType(f.permission),
		}
		if r.Type != acl.AnyType {
			req.ResourceName = &r.Name
		}
		resp, err := req.RequestWith(ctx, c.Client)
		if err != nil {
			return nil, err
		}
		if err := aclError("list ACLs", resp.ErrorCode, resp.ErrorMessage); err != nil {
			return nil, err
		}
		for _, of := range resp.Resources {
			for _, a := range of.ACLs {
				found = append(found, acl.Binding{
					Type: acl.ResourceType(of.ResourceType), Name: of.ResourceName, Pattern: acl.Pattern(of.ResourcePatternType),
					Principal: a.Principal, Host: a.Host, Operation: acl.Operation(a.Operation), Permission: acl.Permission(a.PermissionType),
				})
			}
		}
	}
	found = slices.DeleteFunc(found, func(b acl.Binding) bool {
		return excludes(f.principals, b.Principal) || excludes(f.hosts, b.Host) || excludes(f.operations, b.Operation)
	})
	slices.SortFunc(found, func(a, b acl.Binding) int {
		return cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name),
			cmp.Compare(a.Pattern, b.Pattern), cmp.Compare(a.Permission, b.Permission), cmp.Compare(a.Operation, b.Operation),
			cmp.Compare(a.Host, b.Host))
	})
	return slices.Compact(found), nil
}

func excludes[T comparable](filter []T, value T) bool {
	return len(filter) > 0 && !slices.Contains(filter, value)
}
