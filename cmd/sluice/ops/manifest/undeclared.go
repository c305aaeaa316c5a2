package manifest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
)

// undeclared is the action of a resource that the cluster has and the file lacks. Nothing is done to it.
const undeclared = "undeclared"

// Undeclared returns what the cluster has under a prefix and the file lacks. An ACL is under the prefix if its resource or
// its principal is. unread has the denial for each kind of resource that is left out.
func (f *File) Undeclared(ctx context.Context, c Cluster, prefix string) (lines []Change, unread []error, err error) {
	cluster := &File{}
	if err := cluster.exportTopics(ctx, c, prefix); err != nil {
		return nil, nil, err
	}

	for _, export := range []step{cluster.exportLimits, cluster.exportUsers, cluster.exportACLs, cluster.exportQuotas, cluster.subjectsOf(c)} {
		switch err := c.run(ctx, export); {
		case ops.KindOf(err) == ops.Denied:
			unread = append(unread, err)
		case err != nil:
			return nil, nil, err
		}
	}

	declared := make(map[Change]bool)
	for _, e := range f.inventory() {
		declared[e.line] = true
	}
	isUnder := func(name string) bool { return strings.HasPrefix(name, prefix) }
	for _, e := range cluster.inventory() {
		if !declared[e.line] && slices.ContainsFunc(e.names, isUnder) {
			lines = append(lines, e.line)
		}
	}
	return lines, unread, nil
}

// item is a resource, with the names by which it can be under a prefix.
type item struct {
	line  Change
	names []string
}

func (f *File) inventory() (all []item) {
	add := func(kind, name string) {
		all = append(all, item{line: Change{Action: undeclared, Kind: kind, Name: name}, names: []string{name}})
	}
	for _, l := range f.limits {
		add("limit", l.prefix)
	}
	for _, s := range f.schemas {
		add("schema", s.Subject)
	}
	for _, t := range f.topics {
		add("topic", t.Name)
	}
	for _, q := range f.queues {
		add("queue", q.Topic.Name)
	}
	for _, v := range f.views {
		add("view", v.Name)
	}
	for _, u := range f.users {
		add("user", u.name)
	}

	for _, l := range f.quotas {
		line := Change{Action: undeclared, Kind: "quota", Name: l.Entity.String()}
		all = append(all, item{line: line, names: []string{l.Entity.User.Text, l.Entity.ClientID.Text}})
	}
	for _, g := range f.acls {
		line := g.change()
		line.Action = undeclared
		_, principal, _ := strings.Cut(g.Principal, ":")
		all = append(all, item{line: line, names: []string{g.Name, principal}})
	}
	return all
}

func (f *File) exportUsers(ctx context.Context, c *ops.Client) error {
	all, err := access.Users(ctx, c)
	for _, u := range all {
		f.users = append(f.users, user{name: u.Name})
	}
	return err
}

// subjectsOf returns the step that notes the cluster's subjects, without their versions.
func (f *File) subjectsOf(c Cluster) step {
	return func(ctx context.Context, _ *ops.Client) error {
		registry, err := c.Registry()
		if errors.Is(err, ErrNoRegistry) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("list the subjects: %w", err)
		}

		names, err := registry.Subjects(ctx, false)
		for _, name := range names {
			var s schema
			s.Subject = name
			f.schemas = append(f.schemas, s)
		}
		return err
	}
}
