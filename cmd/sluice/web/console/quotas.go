package console

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"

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
			edit := to("Edit", withQuery("/security/quotas/edit", entity, []string{"quota", name, "limit", value}))
			if strings.HasSuffix(name, "_byte_rate") {
				value = byteRate(limit)
			}
			t.add(long(rule.Entity.String()), code(name), number(value), actionCell(r.changes(edit)))
		}
	}
	return p.add(t), nil
}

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
		ops := []quotas.Op{{Key: r.get("quota"), Remove: true}}
		if err == nil && r.has("limit") {
			ops, err = quotas.ParseSettings(entity, []string{r.get("quota") + "=" + r.get("limit")})
		}
		if err == nil {
			err = quotas.Validate(r.ctx, r.client, entity, ops)
		}
		t := newTable("", "Applies to", "Quota", "New limit")
		t.add(long(entity.String()), code(r.get("quota")), text(cmp.Or(r.get("limit"), "removed")))
		return &change{
			warning: "The change applies immediately, also to open connections.", effect: []block{t}, done: "Changed the quota.",
			apply: func() error { return quotas.Alter(r.ctx, r.client, entity, ops) },
		}, err
	}
	return d, nil
}
