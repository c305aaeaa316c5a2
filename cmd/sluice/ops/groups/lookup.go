package groups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/controller/meta"
)

func noGroup(ctx context.Context, c *ops.Client, name string) error {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	all, _ := c.Admin.ListGroups(ctx) // Without the list there is no suggestion.
	return ops.Codef(ops.NotFound, kerr.GroupIDNotFound, "group %q does not exist%s%s", name, c.Style.Location,
		cmp.Or(wording.Suggest(name, all.Groups()), c.Style.Advice(ops.NoGroup, name)))
}

// existing describes groups. A missing group is an error, and then the only result.
func existing(ctx context.Context, c *ops.Client, names []string) ([]groupadmin.Group, error) {
	groups, err := c.Groups().Describe(ctx, names...)
	for _, g := range groups {
		if g.Type == groupadmin.Missing {
			return []groupadmin.Group{g}, noGroup(ctx, c, g.Name)
		}
	}
	return groups, err
}

func positionsOf(ctx context.Context, c *ops.Client, name string) (groupadmin.Group, groupadmin.Positions, error) {
	groups, err := existing(ctx, c, []string{name})
	if err != nil {
		return groupadmin.Group{}, nil, err
	}
	positions, err := c.Groups().Positions(ctx, groups[0])
	return groups[0], positions, err
}

// Lookup describes a group that need not exist. With share set, it rejects a group of another type.
func Lookup(ctx context.Context, c *ops.Client, name string, share bool) (groupadmin.Group, error) {
	groups, err := c.Groups().Describe(ctx, name)
	if err != nil {
		return groupadmin.Group{}, err
	}
	g := groups[0]
	if share && g.Type != groupadmin.Share && g.Type != groupadmin.Missing {
		return g, ops.Errorf(ops.Conflict, "group %q is a %s group, not a share group%s", name, g.Type,
			c.Style.Advice(ops.NotShareGroup, name))
	}
	return g, nil
}

// RequireEmpty rejects a group with members, which would overwrite a change of its offsets.
func RequireEmpty(ctx context.Context, c *ops.Client, g groupadmin.Group, verb string) error {
	if len(g.Members) == 0 {
		return nil
	}

	detail := detailOf(g, nil)
	reported, _ := detail.askSilent(ctx, c, false) // Without the report, every member counts as active.
	var active, silent []string
	for _, m := range g.Members {
		name := c.Style.Name(memberName(m))
		if slices.ContainsFunc(reported, func(s activity.SilentMember) bool { return s.ID == m.ID }) {
			silent = append(silent, name)
		} else {
			active = append(active, name)
		}
	}

	var members, steps []string
	if len(active) > 0 {
		members = append(members, fmt.Sprintf("%s (%s)", wording.Count(int64(len(active)), "active member"), wording.SomeOf(active)))
		steps = append(steps, "stop them first")
	}
	if len(silent) > 0 {
		members = append(members, fmt.Sprintf("%s (%s)", wording.Count(int64(len(silent)), "silent member"), wording.SomeOf(silent)))
		steps = append(steps, "remove the silent ones if they have crashed")
	}

	err := ops.Codef(ops.Conflict, kerr.NonEmptyGroup, "%s group %q: it has %s; %s%s", verb, g.Name,
		strings.Join(members, " and "), strings.Join(steps, ", and "), c.Style.Advice(ops.GroupHasMembers, g.Name))
	if len(silent) > 0 {
		return refusal{err, ErrSilentMembers}
	}
	return err
}

// inCommand returns a group's name for a suggested command, or a placeholder if a shell could misread it.
func inCommand(group string) string {
	if meta.CheckTopicName(group) != nil || strings.HasPrefix(group, "-") {
		return "GROUP"
	}
	return group
}

// ProtectProgress rejects an action of a group in some topics, if the group stores the progress of redrive for one of them.
func ProtectProgress(verb, group string, topics ...string) error {
	if topic, ok := strings.CutPrefix(group, finished.GroupPrefix); ok && slices.Contains(topics, topic) {
		return ops.Errorf(ops.Conflict, "cannot %s group %q, which records the finished dead letters of %s; "+
			"to see the pending ones, run: sluice redrive %[3]s --list", verb, group, topic)
	}
	return nil
}

// memberName returns a member's instance id or client id, and its host.
func memberName(m groupadmin.Member) string {
	name := m.ClientID
	if m.InstanceID != nil {
		name = *m.InstanceID
	}
	return name + "@" + strings.TrimPrefix(m.Host, "/")
}
