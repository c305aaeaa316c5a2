package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/clients"
	"github.com/sluicelog/sluice/cmd/sluice/ops/grants"
	"github.com/sluicelog/sluice/controller/acl"
)

// readRules returns the client history, and the rules that decide now. Without an authorizer, these allow everything.
func readRules(ctx context.Context, c *ops.Client, within time.Duration) (clients.History, grants.Rules, error) {
	stored, err := ACLs(ctx, c, Filter{WithBlocks: true})
	if err != nil && !errors.Is(err, kerr.SecurityDisabled) {
		return clients.History{}, grants.Rules{}, err
	}
	h, err := clients.Read(ctx, c, uses.Query{WithinMs: within.Milliseconds()})
	if h.GroupsHidden { // Every ACL for a group would seem unused.
		err = ops.Codef(ops.Denied, kerr.ClusterAuthorizationFailed, "seeing the groups of users needs the Alter permission on the cluster")
	}
	rules := grants.Rules{Policy: *cmp.Or(h.Policy, &acl.Policy{AllowIfNoACL: true}), ACLs: new(acl.Set)}
	return h, rules.With(stored, nil), err
}

// Suggest returns the ACLs that the clients of a period need, and the lines that an operator must read with them. A period
// of 0 is the whole history. Clients' text in the lines is quoted.
func Suggest(ctx context.Context, c *ops.Client, period time.Duration, o grants.Options) ([]grants.Grant, []string, error) {
	h, rules, err := readRules(ctx, c, period)
	if err != nil {
		return nil, nil, err
	}
	if !h.Coverage.Answered() {
		return nil, nil, fmt.Errorf("there is no client history: %s", h.Coverage.Doubt(0))
	}

	s := grants.Suggest(h.Rows, rules, o)
	notes := h.Coverage.Notes()
	if period > 0 {
		notes = append(notes, "Only the requests of the last "+wording.Millis(period.Milliseconds())+" count.")
	}
	switch {
	case h.Policy == nil:
		notes = append(notes, "The brokers have no authorizer, so super users get ACLs too. Applying this file needs one.")
	case o.FromScratch:
		notes = append(notes, "No existing Allow counts as granted.")
	case slices.ContainsFunc(rules.ACLs.All(), grants.OpensToAll):
		notes = append(notes, "An Allow for User:* on * or on the cluster does not count as granted, so that you can delete it.")
	}
	if h.Policy != nil && h.Policy.AllowIfNoACL {
		notes = append(notes, "allow.everyone.if.no.acl.found does not count as granted. A resource's first ACL closes it to all other users.")
	}

	section := func(title string, rows []uses.Row) {
		if len(rows) > 0 {
			notes = append(notes, "", title)
		}
		for _, line := range describeClients(rows) {
			notes = append(notes, "  "+line)
		}
	}
	section("WARNING: applying this file denies these clients:", grants.Denied(h.Rows, rules, rules.With(s.Bindings(), nil)))
	for _, why := range slices.Sorted(maps.Keys(s.Omitted)) {
		section(fmt.Sprintf("Not granted, because %s:", why), s.Omitted[why])
	}
	return s.Grants, notes, nil
}

// Denials is the effect of a change of ACLs on others.
type Denials struct {
	// Warnings name the resources that the change closes, and the recent clients that it denies.
	Warnings []string
	// Notes say how far the history can tell.
	Notes []string
}

// WouldDeny describes who loses access if ACLs or blocks are added and removed. It only informs: a failure is a note, and
// it leaves time for the change.
func WouldDeny(ctx context.Context, c *ops.Client, added, removed []acl.Binding) Denials {
	closed, err := wouldClose(ctx, c, added)
	d := Denials{Warnings: closed}
	onlyAllows := len(removed) == 0 && !slices.ContainsFunc(added, func(b acl.Binding) bool { return b.Permission != acl.Allow })
	harmless := onlyAllows && err == nil && len(closed) == 0
	if harmless || errors.Is(err, kerr.SecurityDisabled) {
		return d
	}

	limit := 6 * time.Second
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	h, rules, err := readRules(ctx, c, 0)
	if err == nil && !h.Coverage.Answered() {
		err = errors.New(h.Coverage.Doubt(0))
	}
	if err != nil {
		d.Notes = []string{"Cannot tell which recent clients this denies: " + err.Error() + "."}
		return d
	}

	denied := grants.Denied(h.Rows, rules, rules.With(added, removed))
	for _, line := range describeClients(denied) {
		d.Warnings = append(d.Warnings, "this denies "+line)
	}
	if len(denied) == 0 {
		d.Notes = []string{"This denies no client in the history."}
	}
	d.Notes = append(d.Notes, h.Coverage.Notes()...)
	return d
}

// describeClients returns a line for each client, by user and then the most recent first. Only a user's own clients can
// push one of them off the list.
func describeClients(rows []uses.Row) (lines []string) {
	const mostPerUser = 10
	slices.SortStableFunc(rows, func(a, b uses.Row) int {
		return cmp.Or(cmp.Compare(a.Principal.String(), b.Principal.String()), cmp.Compare(a.IdleMs, b.IdleMs))
	})

	for len(rows) > 0 {
		principal := rows[0].Principal.String()
		user := fmt.Sprintf("%.200q", principal)
		if principal == "" {
			user = "several users"
		}

		var order []string
		idle, accesses := make(map[string]int64), make(map[string]map[string]bool)
		for ; len(rows) > 0 && rows[0].Principal.String() == principal; rows = rows[1:] {
			client, access := describeRow(&rows[0])
			if accesses[client] == nil {
				order = append(order, client)
				idle[client] = rows[0].IdleMs
				accesses[client] = make(map[string]bool)
			}
			accesses[client][access] = true
		}

		for _, client := range order[:min(len(order), mostPerUser)] {
			what := wording.SomeOf(slices.Sorted(maps.Keys(accesses[client])))
			lines = append(lines, fmt.Sprintf("%s, %s, %s ago: %s", user, client, clients.Age(idle[client]), what))
		}
		if len(order) > mostPerUser {
			lines = append(lines, fmt.Sprintf("%s, %s", user, wording.Count(int64(len(order)-mostPerUser), "older client")))
		}
	}
	return lines
}

func describeRow(row *uses.Row) (client, access string) {
	client = fmt.Sprintf("client %.200q at %s", row.ClientID, row.Host)
	if row.Merged {
		client = "several clients"
	}

	switch {
	case row.Resource.Type == acl.TypeCluster:
		return client, fmt.Sprintf("%s on the cluster", row.Operation)
	case row.Unnamed:
		return client, fmt.Sprintf("%s on some %s", row.Operation, row.Resource.Type)
	}
	return client, fmt.Sprintf("%s on %s %.200q", row.Operation, row.Resource.Type, row.Resource.Name)
}
