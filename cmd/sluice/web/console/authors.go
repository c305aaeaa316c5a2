package console

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/controller/acl"
)

func authorList(r *request) (*page, error) {
	p := securityPage(r)
	if !r.console.o.ACLs {
		return p.add(noAuthorizer), nil
	}
	report, err := access.Jobs(r.ctx, r.client, authors.JobQuery{})
	if err != nil {
		return p, err
	}
	if p.Toolbar = r.searchBox("Filter by name or author"); report.Incomplete != "" {
		p.add(notice{warn, "Incomplete.", sentence(report.Incomplete)})
	}
	t := newTable("", "Work", "Author", "State", "")
	t.Empty = r.nothing("No work runs for a user", "Views, acked retention, dead letters and mirrors run with the permissions of their authors.")
	for _, j := range paginate(r, t, slices.DeleteFunc(report.Jobs, func(j authors.Job) bool { return !r.matches(j.Name, j.Author) })) {
		state := badged(badge{"Running", good})
		if j.Stopped != "" {
			state = badged(badge{"Stopped", bad}).noting(j.Stopped)
		}
		t.add(long(j.String()), long(cmp.Or(j.Author, "None recorded")), state,
			actionCell(r.changes(to("Take over", address("/security/take-over", "kind", string(j.Kind), "name", j.Name)))))
	}
	return p.add(t), nil
}

func takeOver(r *request) (*dialog, error) {
	return &dialog{title: "Take over", back: to("Authors", "/security/authors"), plan: func() (*change, error) {
		report, err := access.Jobs(r.ctx, r.client, authors.JobQuery{AsCaller: true})
		i := slices.IndexFunc(report.Jobs, func(j authors.Job) bool { return string(j.Kind) == r.get("kind") && j.Name == r.get("name") })
		if i < 0 {
			return nil, cmp.Or(err, ops.Errorf(ops.NotFound, "the work no longer exists"))
		}
		j := report.Jobs[i]
		if err := access.CheckTakeOver(j); err != nil {
			return nil, err
		}
		if err := access.TakeOver(r.ctx, r.client, j, true); err != nil {
			return nil, err
		}

		c := &change{
			warning: "From now on, " + j.String() + " runs with your permissions.", done: "Took over " + j.String() + ".",
			apply: func() error { return access.TakeOver(r.ctx, r.client, j, false) },
		}
		return c, unchanged(r, c, "work", j.Target)
	}}, nil
}

// stoppedWork lists what deleting ACLs or users would stop.
func stoppedWork(r *request, bindings []acl.Binding, users ...string) []block {
	if !r.console.o.ACLs {
		return nil
	}
	return stopTable(access.WouldStop(r.ctx, r.client, bindings, users))
}

func stopTable(lines []string) []block {
	if len(lines) == 0 {
		return nil
	}
	t := newTable("Work that stops", "Effect")
	t.Actions = []link{to("Take it over first", "/security/authors")}
	for _, line := range lines {
		t.add(long(sentence(line)))
	}
	return []block{t}
}
