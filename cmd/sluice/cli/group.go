package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/internal/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/internal/retry"
)

func (e *env) groupCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "group",
		Short: "List, describe and delete groups of any type, and reset their offsets",
		Example: `  sluice group list
  sluice group describe billing
  sluice group seek billing --to @-1h --dry-run
  sluice group delete billing --yes`,
		Aliases: []string{"groups"},
		Args:    cobra.ArbitraryArgs,
		RunE:    e.noun,
	}
	cmd.AddCommand(e.groupListCommand(), e.groupDescribeCommand(), e.groupSeekCommand(),
		e.groupDeleteCommand(), e.groupOffsetsCommand(), e.groupDeleteOffsetsCommand())
	return cmd
}

func (c *client) groups() groupadmin.Admin { return groupadmin.New(c.retrying()) }

func (c *client) retrying() retry.Client {
	return retry.Client{Client: c.Client, ConnectOptions: c.connectOpts}
}

func (p tp) inGroup() groupadmin.Partition {
	return groupadmin.Partition{Topic: p.topic, Number: p.partition}
}

// resolveRetrying is resolve for all partitions. It waits for leaders until ctx ends.
func resolveRetrying(ctx context.Context, c *client, topics []string, r offsetRange, committed bool) (map[tp]span, error) {
	var spans map[tp]span
	err := c.retrying().Do(ctx, func(cl *kgo.Client) (err error) {
		attempt := *c
		attempt.Client, attempt.adm = cl, kadm.NewClient(cl)
		spans, err = resolve(ctx, &attempt, topics, nil, r, committed)
		return err
	})
	return spans, err
}

// noGroup is the error about a group that does not exist.
func noGroup(ctx context.Context, c *client, name string) error {
	hint := ""
	if all, err := c.adm.ListGroups(ctx); err == nil {
		hint = suggest(name, all.Groups())
	}
	if hint == "" {
		hint = "; see \"sluice group list\""
	}
	return failf(exitNotFound, "group %q does not exist on %s%s", name,
		strings.Join(c.dialer.seeds, ","), hint)
}

// describeGroups asks for groups by name; one that is not there is an error.
func describeGroups(ctx context.Context, c *client, names []string) ([]groupadmin.Group, error) {
	groups, err := c.groups().Describe(ctx, names...)
	for _, g := range groups {
		if g.Type == groupadmin.Missing {
			return nil, noGroup(ctx, c, g.Name)
		}
	}
	return groups, err
}

// groupPositions returns an existing group and its positions.
func groupPositions(ctx context.Context, c *client, name string) (groupadmin.Group, groupadmin.Positions, error) {
	groups, err := describeGroups(ctx, c, []string{name})
	if err != nil {
		return groupadmin.Group{}, nil, err
	}
	positions, err := c.groups().Positions(ctx, groups[0])
	return groups[0], positions, err
}

// groupOfType describes a group that need not exist. With share set, it rejects a group of another type.
func groupOfType(ctx context.Context, c *client, name string, share bool) (groupadmin.Group, error) {
	groups, err := c.groups().Describe(ctx, name)
	if err != nil {
		return groupadmin.Group{}, err
	}
	g := groups[0]
	if share && g.Type != groupadmin.Share && g.Type != groupadmin.Missing {
		return g, failf(exitConflict, "group %q is a %s group, not a share group; omit --share or use another group", name, g.Type)
	}
	return g, nil
}

// requireEmpty rejects a group with members, which would overwrite the change.
func requireEmpty(g groupadmin.Group, verb string) error {
	if len(g.Members) > 0 {
		return failf(exitConflict, "%s group %q: it has %s; stop them first", verb, g.Name, members(g))
	}
	return nil
}

// members says who is in a group, for a sentence.
func members(g groupadmin.Group) string {
	var who []string
	for _, m := range g.Members {
		who = append(who, quoteCell(memberName(m)))
	}
	const shown = 5
	if len(who) > shown {
		who = append(who[:shown], fmt.Sprintf("and %d more", len(who)-shown))
	}
	return fmt.Sprintf("%s (%s)", count(int64(len(g.Members)), "active member"), strings.Join(who, ", "))
}

// memberName is a member's static name or client id, and where it runs.
func memberName(m groupadmin.Member) string {
	name := m.ClientID
	if m.InstanceID != nil {
		name = *m.InstanceID
	}
	return name + "@" + strings.TrimPrefix(m.Host, "/")
}
