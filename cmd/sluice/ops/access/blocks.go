package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// BlockedUser is a user who is blocked, or is about to be.
type BlockedUser struct {
	// Name has no prefix "User:".
	Name string `json:"name"`
	// Stops describes the work and the delegation tokens that a new block stops. Only PlanBlock sets it.
	Stops []string `json:"stops,omitempty"`
	// Matches lists what has this name, such as "2 ACLs". Only PlanBlock sets it.
	Matches []string `json:"matches,omitempty"`
	// Mirror has copied the block from its source, and keeps it equal to that one.
	Mirror string `json:"mirror,omitempty"`
	// Warnings explain why PlanBlock's or Unblock's change may not have the intended effect.
	Warnings []string `json:"warnings,omitempty"`
}

// blockOf accepts a name with or without "User:". Other text before a colon is part of the name, as in some OAuth subjects.
func blockOf(name string) (acl.Binding, error) {
	if kind, _, typed := strings.Cut(name, ":"); !typed || !strings.EqualFold(kind, "User") && !strings.EqualFold(kind, "Group") {
		name = "User:" + name
	}
	if b := acl.BlockOf(name); b.Validate() == nil {
		return b, nil
	}
	return acl.Binding{}, ops.Errorf(ops.Invalid, "%.80q is not the name of one user; a group or a wildcard needs a Deny", name)
}

func userOf(b acl.Binding) BlockedUser {
	return BlockedUser{Name: strings.TrimPrefix(b.Principal, "User:")}
}

func requireBlocks(ctx context.Context, c *ops.Client) error {
	return c.Groups().RequireLevel(ctx, feature.Level9, "Blocking a user")
}

// Blocked returns the blocked users, sorted by name.
func Blocked(ctx context.Context, c *ops.Client) ([]BlockedUser, error) {
	found, err := ACLs(ctx, c, Filter{Resources: []acl.Resource{acl.Cluster()}, Permission: acl.Deny, WithBlocks: true})
	users := []BlockedUser{}
	for _, b := range found {
		if b.Permission == acl.Block {
			users = append(users, userOf(b))
		}
	}
	if len(users) == 0 {
		return users, err
	}

	report, err := Jobs(ctx, c, authors.JobQuery{MetadataOnly: true})
	for i, user := range users {
		users[i].Mirror = report.MirroredBlocks["User:"+user.Name]
	}
	return users, err
}

// PlanBlock returns what Block would stop, or the reason why it would fail. It changes nothing.
func PlanBlock(ctx context.Context, c *ops.Client, name string) (user BlockedUser, err error) {
	b, err := blockOf(name)
	if err == nil {
		err = requireBlocks(ctx, c)
	}
	if err != nil {
		return user, err
	}
	// The query about record copies needs the share coordinators, whose outage must not prevent a block.
	report, err := Jobs(ctx, c, authors.JobQuery{Block: b.Principal, MetadataOnly: true})
	if err != nil {
		return user, err
	}
	user = userOf(b)
	for _, j := range report.Jobs {
		user.Stops = append(user.Stops, j.String())
	}
	user.Stops = append(user.Stops, report.Tokens...)

	user.Matches = report.Name.Matches
	if warning := cmp.Or(report.Name.Warning, doubtName("user", user.Name)); warning != "" {
		user.Warnings = append(user.Warnings, warning)
	}
	if user.Mirror = report.MirroredBlocks[b.Principal]; user.Mirror != "" {
		user.Warnings = append(user.Warnings, fmt.Sprintf("mirror %s has already copied this block, and removes it when its source does", user.Mirror))
	}
	return user, nil
}

// Binding returns the block of the user.
func (u BlockedUser) Binding() acl.Binding { return acl.BlockOf("User:" + u.Name) }

// Block blocks a user. Blocking a blocked user succeeds and changes nothing.
func Block(ctx context.Context, c *ops.Client, name string) error {
	b, err := blockOf(name)
	if err == nil {
		_, err = CreateACLs(ctx, c, []acl.Binding{b})
	}
	return err
}

// Unblock removes the block of a user, and fails if there is none.
func Unblock(ctx context.Context, c *ops.Client, name string, dryRun bool) (BlockedUser, error) {
	b, err := blockOf(name)
	if err != nil {
		return BlockedUser{}, err
	}
	user := userOf(b)
	all, err := Blocked(ctx, c)
	if err != nil {
		return user, err
	}
	i := slices.IndexFunc(all, func(u BlockedUser) bool { return u.Name == user.Name })
	if i < 0 {
		return user, ops.Errorf(ops.NotFound, "user %q is not blocked", user.Name)
	}

	if user = all[i]; user.Mirror != "" {
		user.Warnings = []string{fmt.Sprintf("mirror %[1]s has copied this block, and creates it again while its source has it; "+
			"unblock the user there, or first run sluice mirror alter %[1]s --acls=false", user.Mirror)}
	}
	if !dryRun {
		_, err = DeleteACLs(ctx, c, []acl.Binding{b})
	}
	return user, err
}
