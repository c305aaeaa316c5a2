package console

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/cmd/sluice/ops/input"
	"github.com/sluicelog/sluice/cmd/sluice/ops/quotas"
	"github.com/sluicelog/sluice/controller/quota"
)

// defaultEntity stands for every name that has no quota of its own.
const defaultEntity = "<default>"

func quotaList(r *request) (*page, error) {
	p := securityPage(r, to("Set quota", "/security/quotas/edit").as(primary))
	all, err := quotas.List(r.ctx, r.client)
	if err != nil {
		return p, err
	}
	p.Toolbar = r.searchBox("Filter quotas")
	t := newTable("", "Applies to", "Quota", "Limit per broker", "")
	t.Empty = r.nothing("No quotas", "A quota limits the throughput of a user or client ID, or the connection rate of an address.")
	for _, rule := range paginate(r, t, slices.DeleteFunc(all, func(rule quota.Rule) bool { return !r.matches(rule.Entity.String()) })) {
		entity := url.Values{}
		for entityType, name := range rule.Entity.Parts() {
			entity.Set(entityType, *cmp.Or(name, new(defaultEntity)))
		}
		for i, limit := range rule.Limits {
			if limit == 0 {
				continue
			}
			name, value := quota.Kind(i).String(), strconv.FormatFloat(limit, 'f', -1, 64)
			shown := value
			if isByteRate(name) {
				value, shown = wording.ExactBytes(int64(limit))+"/s", byteRate(limit)
			}
			edit := to("Edit", withQuery("/security/quotas/edit", entity, []string{"quota", name, "limit", value}))
			t.add(long(rule.Entity.String()), code(name), number(shown), actionCell(r.changes(edit)))
		}
	}
	return p.add(t), nil
}

func isByteRate(quota string) bool { return strings.HasSuffix(quota, "_byte_rate") }

func setQuota(r *request) (*dialog, error) {
	var kinds []quota.Kind
	for i := range len(quota.Limits{}) {
		kinds = append(kinds, quota.Kind(i))
	}
	parts := []field{{Name: quota.TypeUser, Label: "User"}, {Name: quota.TypeClientID, Label: "Client ID"}, {Name: quota.TypeIP, Label: "IP address"}}
	d := &dialog{
		title: "Set quota", back: to("Quotas", "/security/quotas"), submit: "Preview",
		about: "Give a user, a client ID, both, or an IP address. " + defaultEntity + " stands for every name without its own quota.",
		fields: slices.Concat(parts, []field{
			{Name: "quota", Label: "Quota", Choices: namesOf(kinds)},
			{Name: "limit", Label: "Limit per broker", Example: "10MB", Help: "Leave it empty to remove the quota."},
		}),
	}
	d.plan = func() (*change, error) {
		var args []string
		for _, part := range parts {
			if r.has(part.Name) {
				args = append(args, part.Name+"="+r.get(part.Name))
			}
		}
		entity, _, err := quotas.ParseEntity(args)
		if err != nil {
			return nil, err
		}
		return planQuota(r, entity)
	}
	return d, nil
}

func planQuota(r *request, entity quota.Entity) (*change, error) {
	edits, err := quotaEdits(r, entity)
	if err != nil {
		return nil, err
	}

	t := newTable("", "Applies to", "Quota", "New limit")
	t.add(long(entity.String()), code(r.get("quota")), text(cmp.Or(r.get("limit"), "removed")))
	c := &change{
		warning: "The change applies immediately, also to open connections.", effect: []block{t}, done: "Removed the quota.",
		apply: func() error { return quotas.Alter(r.ctx, r.client, entity, edits) },
	}
	if r.has("limit") {
		c.done = "Changed the quota."
		if doubt := access.DoubtQuota(entity); doubt != "" {
			c.warning += " " + sentence(doubt)
		}
	}
	return c, quotas.Validate(r.ctx, r.client, entity, edits)
}

func quotaEdits(r *request, entity quota.Entity) ([]quotas.Op, error) {
	name, limit := r.get("quota"), strings.TrimSpace(r.get("limit"))
	if !r.has("limit") {
		plan, err := quotas.PlanRemoval(r.ctx, r.client, entity, []string{name})
		return plan.Edits, err
	}

	if isByteRate(name) {
		if err := input.RequireUnit(name, limit, "10MB/s"); err != nil {
			return nil, err
		}
	}
	return quotas.ParseSettings(entity, []string{name + "=" + limit})
}
