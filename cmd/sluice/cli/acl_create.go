package cli

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/controller/acl"
)

// aclCreation holds the flags of `acl create`.
type aclCreation struct {
	aclFlags
	deny, prefixed, producer, consumer, dryRun bool
}

func (e *env) aclCreateCommand() *cobra.Command {
	var f aclCreation
	var form string
	cmd := &cobra.Command{
		Use:     "create",
		Aliases: []string{"add"},
		Short:   "Allow or deny operations on resources",
		Long:    "Creates one ACL for each principal, host, resource and operation. The resource name '*' matches every name.",
		Example: `  sluice acl create --principal shop --producer --topic orders
  sluice acl create --principal billing --consumer --topic orders --group billing
  sluice acl create --principal team --operation all --topic team. --prefixed
  sluice acl create --principal '*' --deny --operation write --topic '*' --host 10.9.0.0/16`,
		RunE: func(*cobra.Command, []string) error {
			bindings, err := f.bindings()
			if err != nil {
				return err
			}
			return e.admin(func(ctx context.Context, c *client) error {
				if err := e.createACLs(ctx, c, bindings, form, f.dryRun); err != nil {
					return err
				}
				for _, warning := range f.grant().Warnings() {
					e.warn("%s", warning)
				}
				return nil
			})
		},
	}
	f.register(cmd, "client IP `address` or CIDR block (default: all)")
	cmd.Flags().BoolVar(&f.deny, "deny", false, "deny instead of allow; a Deny overrides every Allow")
	cmd.Flags().BoolVar(&f.prefixed, "prefixed", false, "apply to all resources whose names start with the given ones")
	cmd.Flags().BoolVar(&f.producer, "producer", false, "Write and Create on topics, Write on transactional ids")
	cmd.Flags().BoolVar(&f.consumer, "consumer", false, "Read on topics and groups")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the effect without changing anything")
	outputFlag(cmd, &form, "")
	return cmd
}

func (f *aclCreation) bindings() ([]acl.Binding, error) {
	if len(f.principals) == 0 || len(f.resources) == 0 {
		return nil, usagef("give --principal and a resource, such as --topic or --cluster")
	}
	return f.grant().Bindings()
}

func (f *aclCreation) grant() access.Grant {
	return access.Grant{
		Principals: f.principals, Hosts: f.hosts, Resources: f.resources, Operations: f.operations,
		Deny: f.deny, Prefixed: f.prefixed, Producer: f.producer, Consumer: f.consumer, FromFlags: true,
	}
}

func (e *env) createACLs(ctx context.Context, c *client, bindings []acl.Binding, form string, dryRun bool) error {
	if dryRun {
		_, err := access.ACLs(ctx, c.service(), access.Filter{Resources: []acl.Resource{acl.Cluster()}}) // It fails without an authorizer.
		if err := cmp.Or(access.MayCreateACLs(ctx, c.service()), err); err != nil {
			return err
		}
	}
	e.warnOfDenials(access.WouldDeny(ctx, c.service(), bindings, nil))

	verb, created := "would create", bindings
	var err error
	if !dryRun {
		verb = "created"
		created, err = access.CreateACLs(ctx, c.service(), bindings)
	}
	for _, b := range created {
		e.say("%s ACL: %s", verb, b)
	}
	return cmp.Or(err, e.showACLs(form, created))
}
