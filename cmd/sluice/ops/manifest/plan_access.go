package manifest

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/cmd/sluice/ops/quotas"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/quota"
)

func (p *planner) quotas(ctx context.Context) {
	var current quotas.Rules
	loaded := false
	of := func(l limit) resource { return resource{kind: "quota", name: l.Entity.String()} }
	compare := func(p *planner, ctx context.Context, c *ops.Client, l limit) (err error) {
		if !loaded {
			if current, err = quotas.List(ctx, c); err != nil {
				return l.at.wrap(err)
			}
			loaded = true
		}
		return p.quota(ctx, c, l, current.Quota(l.Entity))
	}

	rest := p.file.quotas
	for ; len(rest) > 0 && !loaded; rest = rest[1:] { // Parallel comparisons must only read the list.
		checkAll(ctx, p, rest[:1], of, compare)
	}
	checkAll(ctx, p, rest, of, compare)
}

func (p *planner) quota(ctx context.Context, c *ops.Client, l limit, current *quota.Rule) error {
	base := Change{Action: update, Kind: "quota", Name: l.Entity.String()}
	if current == nil {
		base.Action, current = create, &quota.Rule{}
	}
	var edits []quotas.Op
	for kind, value := range l.Limits {
		if value != 0 && value != current.Limits[kind] {
			edits = append(edits, quotas.Op{Key: quota.Kind(kind).String(), Value: value})
		}
	}
	if len(edits) == 0 {
		return nil
	}
	changes, _ := base.differences("", current.Limits.Values(), l.Limits.Values())
	p.addRepeatable(l.at, changes, func(ctx context.Context, c *ops.Client) error { return quotas.Alter(ctx, c, l.Entity, edits) })
	return l.at.wrap(quotas.Validate(ctx, c, l.Entity, edits))
}

// acls adds one step for all ACLs, so that the first ones cannot prevent the others.
func (p *planner) acls(ctx context.Context, c *ops.Client) error {
	at := p.file.acls[0].at
	current, err := access.ACLs(ctx, c, access.Filter{WithBlocks: true})
	if err != nil {
		return at.wrap(err)
	}
	exists := make(map[acl.Binding]bool)
	for _, b := range current {
		exists[b] = true
	}
	var missing []acl.Binding
	var changes []Change
	var errs []error
	for _, g := range p.file.acls {
		if exists[g.Binding] {
			continue
		}
		if err := p.checkGrant(ctx, c, g); err != nil && len(errs) < maxErrors {
			errs = append(errs, g.at.wrap(err))
		}
		exists[g.Binding], missing, changes = true, append(missing, g.Binding), append(changes, g.change())
	}
	if len(missing) == 0 || len(errs) > 0 {
		return errors.Join(errs...)
	}
	p.add(at, changes, func(ctx context.Context, c *ops.Client) error {
		_, err := access.CreateACLs(ctx, c, missing)
		return err
	})
	if !p.cluster.Unattended {
		p.Denials = access.WouldDeny(ctx, c, missing, nil)
	}
	return at.wrap(access.MayCreateACLs(ctx, c))
}

// checkGrant rejects an ACL that can never match. Parse accepts it, so that a cluster's own export is always valid.
func (p *planner) checkGrant(ctx context.Context, c *ops.Client, g grant) error {
	if g.Permission == acl.Block {
		user, err := access.PlanBlock(ctx, c, g.Principal)
		for _, work := range user.Stops {
			p.Warnings = append(p.Warnings, fmt.Sprintf("blocking %q stops %s", user.Name, work))
		}
		p.Warnings = append(p.Warnings, user.Warnings...)
		return err
	}
	_, err := access.Grant{
		Principals: []string{g.Principal}, Hosts: []string{g.Host}, Resources: []acl.Resource{{Type: g.Type, Name: g.Name}},
		Operations: []acl.Operation{g.Operation}, Prefixed: g.Pattern == acl.Prefixed,
	}.Bindings()
	return err
}

func (g grant) change() Change {
	if g.Permission == acl.Block {
		return Change{Action: create, Kind: "block", Name: g.Principal}
	}
	c := Change{Action: create, Kind: "acl", Name: g.Principal}.to(acl.Resource{Type: g.Type, Name: g.Name}.String(),
		fmt.Sprint(g.Permission, " ", g.Operation))
	if g.Pattern == acl.Prefixed {
		c.Field += " (prefixed)"
	}
	if g.Host != acl.Wildcard {
		c.To += " from " + g.Host
	}
	return c
}
