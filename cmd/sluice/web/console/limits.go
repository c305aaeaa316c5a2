package console

import (
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops/limits"
	"github.com/sluicelog/sluice/controller/limit"
)

func limitList(r *request) (*page, error) {
	p := securityPage(r, to("Set limit", "/security/limits/edit").as(primary))
	report, err := limits.Usage(r.ctx, r.client)
	if err != nil {
		return p, err
	}
	for _, missing := range report.Missing {
		p.add(notice{warn, "The sizes are incomplete.", errorText(missing)})
	}

	p.Toolbar = r.searchBox("Filter prefixes")
	t := newTable("", "Prefix", "Topics", "Partitions", "On disks", "In the bucket", "In", "Out", "Limits", "")
	t.Empty = r.nothing("No limit that you may see", "A limit bounds the partitions, replicas and settings of the topics under a prefix.")
	for _, row := range paginate(r, t, slices.DeleteFunc(report.Rows, func(row limits.Row) bool { return !r.matches(row.Prefix) })) {
		edit := address("/security/limits/edit", "prefix", row.Prefix, "limits", strings.Join(limits.Pairs(row.Values), "\n"))
		t.add(long(limits.PrefixText(row.Prefix)), number(strconv.Itoa(row.Topics)), number(row.PartitionsText()),
			number(row.BytesText(row.Disk)), number(row.BytesText(row.Bucket)), knownRate(row.BytesIn), knownRate(row.BytesOut),
			long(limits.Text(row.Values)), actionCell(r.changes(to("Edit", edit))))
	}
	return p.add(t).add(breachTable(report.Breaches)...), nil
}

func knownRate(bytesPerSecond *int64) cell {
	if bytesPerSecond == nil {
		return number(absent)
	}
	return number(byteRate(float64(*bytesPerSecond)))
}

func breachTable(all []limit.Breach) []block {
	const most = 200
	title := "Topics that break a limit"
	if len(all) > most {
		title += " (the first " + strconv.Itoa(most) + " of " + strconv.Itoa(len(all)) + " rules)"
	}

	t := newTable(title, "Topic", "Key", "Value", "Limit", "Of prefix")
	for _, b := range all[:min(len(all), most)] {
		t.add(long(limits.TopicText(b)), code(b.Key), text(limits.WithUnits(b.Key, b.Value)), text(limits.WithUnits(b.Key, b.Limit)),
			long(limits.PrefixText(b.Prefix)))
	}
	return t.unlessEmpty()
}

func setLimit(r *request) (*dialog, error) {
	d := &dialog{
		title: "Set limit", back: to("Limits", "/security/limits"), submit: "Preview",
		fields: []field{
			{Name: "prefix", Label: "Prefix", Example: "shop.", Help: "Leave it empty for the whole cluster."},
			{
				Name: "limits", Label: "Limits", Type: textarea, Mono: true,
				Example: "max_partitions=200\nmin_replicas=3\nretention.ms=..30d\nsluice.durability=strict",
				Help:    "They replace the prefix's limit. A topic setting takes a range, the allowed values, or any. Leave it empty to delete the limit.",
			},
		},
	}

	d.plan = func() (*change, error) {
		values, err := limits.ParsePairs(r.lines("limits"), limits.ParseForm)
		if err != nil {
			return nil, err
		}
		plan, err := limits.PlanChange(r.ctx, r.client, limits.Change{Prefix: r.get("prefix"), Set: values, RemoveAll: true})
		if err != nil {
			return nil, err
		}

		t := newTable("", "Prefix", "Now", "Afterwards")
		t.add(long(limits.PrefixText(plan.Prefix)), long(limits.Text(plan.Before)), long(limits.Text(plan.After)))
		c := &change{
			warning: "The limit binds every user from now on. No topic changes.",
			effect:  append([]block{t}, breachTable(plan.Breaches)...), done: "Changed the limit.",
			apply: func() error { return plan.Apply(r.ctx, r.client) },
		}
		if !plan.Changes() {
			c.done = "Nothing changed."
		}
		return c, unchanged(r, c, "limit", limits.Text(plan.Before))
	}
	return d, nil
}
