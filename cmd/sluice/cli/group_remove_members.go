package cli

import (
	"context"
	"errors"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
)

func (e *env) groupRemoveMembersCommand() *cobra.Command {
	var form string
	var dryRun bool
	var removal groups.Removal
	cmd := &cobra.Command{
		Use:   "remove-members GROUP",
		Short: "Remove dead members from a group without waiting for their session timeout",
		Long: `The other members take over the partitions, and the committed offsets stay. A removed member that is still running
joins again, and the records that it had not committed are read again. Its open transaction, and the locks on its jobs,
can last until their own timeouts. "sluice group describe -o wide" lists the ids.`,
		Example: `  sluice group remove-members billing --silent --dry-run  # preview only
  sluice group remove-members billing --silent
  sluice group remove-members billing --instance billing-3`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: e.completeGroups,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			if !removal.Silent && len(removal.MemberIDs)+len(removal.InstanceIDs) == 0 {
				return usagef("specify the members with --silent, --member or --instance")
			}
			removal.Group = args[0]
			return e.admin(func(ctx context.Context, c *client) error {
				members, err := e.removeMembers(ctx, c, removal, dryRun)
				if err != nil && len(members) == 0 {
					return err
				}
				err = errors.Join(show(e, form, leaverListing(), members), err)
				if dryRun {
					e.say("nothing was changed (--dry-run)")
				} else {
					e.say("removed %s from group %s", count(int64(len(members)), "member"), removal.Group)
				}
				return err
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	f := cmd.Flags()
	f.BoolVar(&removal.Silent, "silent", false, "remove the members that have stopped their heartbeats, and unused member ids")
	f.StringArrayVar(&removal.MemberIDs, "member", nil, "remove the member with this member id; may be repeated")
	f.StringArrayVar(&removal.InstanceIDs, "instance", nil, "remove the member with this group.instance.id; may be repeated")
	f.BoolVar(&dryRun, "dry-run", false, "show the members without removing them")
	return cmd
}

// removeMembers returns the members that it has removed, or would remove.
func (e *env) removeMembers(ctx context.Context, c *client, removal groups.Removal, dryRun bool) (all []groups.Leaver, _ error) {
	for {
		plan, err := removal.Plan(ctx, c.service())
		if err != nil {
			return all, err
		}
		if len(all)+len(plan.Members) == 0 {
			e.say("no member is silent; that usually takes 30s without a heartbeat, and a coordinator failover restarts that time")
		}
		if dryRun {
			if plan.More {
				e.say("more members may be silent than this list can show")
			}
			return plan.Members, nil
		}

		removed, err := plan.Apply(ctx, c.service())
		all = append(all, removed...)
		if gone := len(plan.Members) - len(removed); gone > 0 && err == nil {
			e.say("%s had already left", count(int64(gone), "member"))
		}
		if err != nil || !plan.More || len(removed) == 0 {
			return all, err
		}
		removal = groups.Removal{Group: removal.Group, Silent: true}
	}
}

func leaverListing() listing[groups.Leaver] {
	return listing[groups.Leaver]{
		name:        func(l groups.Leaver) string { return l.ID },
		untruncated: true,
		columns: []column[groups.Leaver]{
			{head: "MEMBER", cell: func(l groups.Leaver) string { return l.ID }},
			{head: "INSTANCE", cell: func(l groups.Leaver) string { return l.InstanceID }},
			{head: "CLIENT", cell: func(l groups.Leaver) string { return l.ClientID + "@" + l.Host }},
			{head: "PARTITIONS", cell: func(l groups.Leaver) string { return strconv.Itoa(l.Partitions) }},
			{head: "STATUS", cell: groups.Leaver.Status},
		},
	}
}
