package cli

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service/access"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

// aclCreation holds the flags of `acl create`.
type aclCreation struct {
	aclFlags
	deny, prefixed, producer, consumer bool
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
			return e.admin(func(ctx context.Context, c *client) error { return e.createACLs(ctx, c, bindings, form) })
		},
	}
	f.register(cmd, "client IP `address` or CIDR block (default: all)")
	cmd.Flags().BoolVar(&f.deny, "deny", false, "deny instead of allow; a Deny overrides every Allow")
	cmd.Flags().BoolVar(&f.prefixed, "prefixed", false, "apply to all resources whose names start with the given ones")
	cmd.Flags().BoolVar(&f.producer, "producer", false, "Write and Create on topics, Write on transactional ids")
	cmd.Flags().BoolVar(&f.consumer, "consumer", false, "Read on topics and groups")
	outputFlag(cmd, &form, "")
	return cmd
}

func (f *aclCreation) operationsOn(t acl.ResourceType) ([]acl.Operation, error) {
	ops := slices.Clone(f.operations)
	if f.producer && (t == acl.TypeTopic || t == acl.TypeTransactionalID) {
		ops = append(ops, acl.Write)
	}
	if f.producer && t == acl.TypeTopic {
		ops = append(ops, acl.Create)
	}
	if f.consumer && (t == acl.TypeTopic || t == acl.TypeGroup) {
		ops = append(ops, acl.Read)
	}
	if len(ops) == 0 || slices.ContainsFunc(ops, func(op acl.Operation) bool { return op != acl.All && !slices.Contains(t.Operations(), op) }) {
		return nil, usagef("a %s resource needs --operation with All or some of %v", t, t.Operations())
	}
	slices.Sort(ops)
	return slices.Compact(ops), nil
}

// validate rejects ACLs that a broker would store but that could never match.
func (f *aclCreation) validate() error {
	if len(f.principals) == 0 || len(f.resources) == 0 {
		return usagef("give --principal and a resource, such as --topic or --cluster")
	}
	for _, host := range f.hosts {
		if _, err := netip.ParseAddr(host); err != nil && host != acl.Wildcard && !strings.Contains(host, "/") {
			return usagef("--host %q is not an IP address or CIDR block", host)
		}
	}
	for _, r := range f.resources {
		if r.Name == acl.Wildcard && f.prefixed || r.Name != acl.Wildcard && r.Type == acl.TypeTopic && strings.ContainsAny(r.Name, "*,") {
			return usagef("%q would match nothing: give one name per flag, a prefix with --prefixed, or '*' alone", r.Name)
		}
	}
	return nil
}

func (f *aclCreation) bindings() (all []acl.Binding, err error) {
	if err := f.validate(); err != nil {
		return nil, err
	}
	if len(f.hosts) == 0 {
		f.hosts = []string{acl.Wildcard}
	}
	for _, r := range f.resources {
		b := acl.Binding{Type: r.Type, Name: r.Name, Pattern: acl.Literal, Permission: acl.Allow}
		if f.prefixed && r.Type != acl.TypeCluster {
			b.Pattern = acl.Prefixed
		}
		if f.deny {
			b.Permission = acl.Deny
		}
		ops, err := f.operationsOn(r.Type)
		if err != nil {
			return nil, err
		}
		for _, b.Principal = range f.principals {
			for _, b.Host = range f.hosts {
				for _, b.Operation = range ops {
					all = append(all, b)
				}
			}
		}
	}
	for _, b := range all {
		if err := b.Validate(); err != nil {
			return nil, usagef("%s", *kafkaproto.Message(err))
		}
	}
	return all, nil
}

func (e *env) createACLs(ctx context.Context, c *client, bindings []acl.Binding, form string) error {
	created, err := access.CreateACLs(ctx, c.service(), bindings)
	for _, b := range created {
		e.say("created ACL: %s", b)
	}
	return cmp.Or(err, e.showACLs(form, created))
}
