package cli

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/cmd/sluice/ops/grants"
	"github.com/sluicelog/sluice/cmd/sluice/ops/manifest"
)

func (e *env) aclSuggestCommand() *cobra.Command {
	var o grants.Options
	var since time.Duration
	cmd := &cobra.Command{
		Use:   "suggest",
		Short: "Print the ACLs that recent clients need, as a file for \"sluice apply\"",
		Long: `Prints the least ACLs that cover what clients have done in the last 35 days and is not yet granted. It changes nothing.
Neither allow.everyone.if.no.acl.found nor an Allow for User:* on * or on the cluster counts as granted.
Anonymous clients and denied attempts are listed, and never granted. Check each entry that is marked REVIEW.`,
		Example: `  sluice acl suggest > acls.yaml
  sluice acl suggest --principal billing --since 7d
  sluice acl suggest --principal team --from-scratch    # to replace a broad ACL`,
		RunE: func(*cobra.Command, []string) error {
			if since < 0 {
				return usagef("--since must not be negative")
			}
			return e.admin(func(ctx context.Context, c *client) error {
				suggested, notes, err := access.Suggest(ctx, c.service(), since, o)
				if err != nil {
					return err
				}
				file, err := manifest.EncodeSuggestion(suggested, notes)
				if err != nil {
					return err
				}
				_, err = e.stdout.Write(file)
				return err
			})
		},
	}
	cmd.Flags().Func("principal", "only for the user with this `name`; repeatable", func(name string) error {
		if name == "" {
			return errors.New("must not be empty")
		}
		o.Principals = append(o.Principals, typedPrincipal(name))
		return nil
	})
	cmd.Flags().DurationVar(&since, "since", 0, "only requests of this period, such as 1h or 7d")
	cmd.Flags().BoolVar(&o.FromScratch, "from-scratch", false, "count no existing Allow as granted")
	return cmd
}

// warnOfDenials writes to standard error, so that the output for scripts stays the same.
func (e *env) warnOfDenials(d access.Denials) {
	for _, line := range d.Warnings {
		e.warn("%s", line)
	}
	for _, line := range d.Notes {
		e.say("%s", line)
	}
}
