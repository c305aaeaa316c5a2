package cli

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/controller/acl"
)

// aclDeleteBatch is the number of ACLs that one request deletes.
const aclDeleteBatch = 1000

func (e *env) aclDeleteCommand() *cobra.Command {
	var f aclSelection
	var yes, dryRun bool
	var since time.Duration
	cmd := &cobra.Command{
		Use:     "delete",
		Aliases: []string{"rm"},
		Short:   "Delete the ACLs that match all given flags",
		Example: `  sluice acl delete --principal alice       # prompts for confirmation
  sluice acl delete --principal shop --topic orders --operation write --yes
  sluice acl delete --topic team. --pattern prefixed --dry-run`,
		RunE: func(*cobra.Command, []string) error {
			if len(f.principals)+len(f.resources)+len(f.hosts) == 0 {
				return usagef("give --principal, --host or a resource, such as --topic")
			}
			if since < 0 {
				return usagef("--since must not be negative")
			}
			return e.admin(func(ctx context.Context, c *client) error {
				found, err := f.find(ctx, c)
				if err != nil || len(found) == 0 {
					return cmp.Or(err, failf(exitNotFound, `no ACL matches; see "sluice acl list"`))
				}
				var what []string
				for _, b := range found {
					what = append(what, "ACL: "+b.String())
				}
				e.warnOfDenials(access.WouldDenyWithin(ctx, c.service(), since, nil, found))
				e.warnOfStops(ctx, c, found, nil)
				if len(found) > aclDeleteBatch {
					found = access.SortedForDeletion(ctx, c.service(), found)
				}
				if ok, err := e.confirm("delete", what, yes, dryRun); !ok {
					return err
				}
				for some := range slices.Chunk(found, aclDeleteBatch) {
					if err := e.deleteACLs(c, some); err != nil {
						return err
					}
				}
				return nil
			})
		},
	}
	f.register(cmd, acl.AnyPattern)
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the effect without changing anything")
	cmd.Flags().DurationVar(&since, "since", 0, "warn only of clients with a request in this period, such as 1h or 7d")
	return cmd
}

// deleteACLs deletes exactly the confirmed ACLs. It has its own timeout, because the prompt may have taken long.
func (e *env) deleteACLs(c *client, bindings []acl.Binding) error {
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()
	deleted, err := access.DeleteACLs(ctx, c.service(), bindings)
	e.say("deleted %s", count(deleted, "ACL"))
	return err
}
