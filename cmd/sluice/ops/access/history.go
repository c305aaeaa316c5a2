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
	h, err := clients.Read(ctx, c, uses.Query{WithinMs: within.Milliseconds(), Listings: true})
	if h.GroupsHidden { // Every ACL for a group would seem unused.
		err = ops.Codef(ops.Denied, kerr.ClusterAuthorizationFailed, "seeing the groups of users needs the Alter permission on the cluster")
	}
	rules := grants.Rules{Policy: *cmp.Or(h.Policy, &acl.Policy{AllowIfNoACL: true}), ACLs: new(acl.Set)}
	if err == nil && grants.HasMirror(h.Rows) {
		rules.Topics, err = existingTopics(ctx, c)
	}
	return h, rules.With(stored, nil), err
}

// existingTopics returns none unless the caller may describe all.
func existingTopics(ctx context.Context, c *ops.Client) (names []string, err error) {
	h, err := clients.Read(ctx, c, uses.Query{View: uses.ByTopic})
	if h.TopicsHidden {
		return nil, err
	}

	for _, t := range h.Topics {
		names = append(names, t.Name)
	}
	return names, err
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
	notes := coverageNotes(h.Coverage, period)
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
	effect := grants.Judge(h.Rows, rules, grants.Change{Added: s.Bindings()})
	section("WARNING: applying this file denies these clients:", effect.Denied)
	section("WARNING: applying this file may deny these clients:", effect.Possible)
	for _, why := range slices.Sorted(maps.Keys(s.Omitted)) {
		section(fmt.Sprintf("Not granted, because %s:", why), s.Omitted[why])
	}
	return s.Grants, notes, nil
}

func coverageNotes(c clients.Coverage, period time.Duration) []string {
	notes := c.Notes()
	if period > 0 {
		notes = append(notes, "Only the requests of the last "+wording.Millis(period.Milliseconds())+" count.")
	}
	return notes
}

// Denials is the effect of a change of ACLs on others.
type Denials struct {
	// Warnings name the resources that the change closes, and the recent clients that it denies or may deny.
	Warnings []string
	// Notes say how far the history can tell.
	Notes []string
}

// WouldDeny describes who loses access if ACLs or blocks are added and removed. It only informs: a failure is a note, and
// it leaves time for the change.
func WouldDeny(ctx context.Context, c *ops.Client, added, removed []acl.Binding) Denials {
	return WouldDenyWithin(ctx, c, 0, added, removed)
}

// WouldDenyWithin is WouldDeny for the clients of the last period. A period of 0 is the whole history.
func WouldDenyWithin(ctx context.Context, c *ops.Client, period time.Duration, added, removed []acl.Binding) Denials {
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
	h, rules, err := readRules(ctx, c, period)
	if err == nil && !h.Coverage.Answered() {
		err = errors.New(h.Coverage.Doubt(0))
	}
	if err != nil {
		d.Notes = []string{"Cannot tell which recent clients this denies: " + err.Error() + "."}
		return d
	}

	d.add(grants.Judge(h.Rows, rules, grants.Change{Added: added, Removed: removed}), h.Coverage)
	d.Notes = append(d.Notes, coverageNotes(h.Coverage, period)...)
	return d
}

// add says that a change denies no client only if every row that exists has been judged.
func (d *Denials) add(e grants.Effect, c clients.Coverage) {
	for _, line := range describeClients(e.Denied) {
		d.Warnings = append(d.Warnings, "this denies "+line)
	}
	for _, line := range describeClients(e.Possible) {
		d.Warnings = append(d.Warnings, "this may deny "+line)
	}

	switch {
	case len(e.Denied)+len(e.Possible) > 0:
	case len(c.Missing) > 0 || c.Hidden:
		d.Notes = append(d.Notes, "Cannot tell whether this denies a client, because a part of the history is unavailable.")
	default:
		d.Notes = append(d.Notes, "This denies no client in the history.")
	}

	if len(e.Listers) > 0 {
		d.Notes = append(d.Notes, "These readers list all topics, and will miss new ones without an error if they read by a pattern: "+userList(e.Listers)+".")
	}
	if len(e.Details) > 0 {
		d.Notes = append(d.Notes, "Commands of these users will omit details, such as a time lag: "+userList(e.Details)+".")
	}
}

func userList(rows []uses.Row) string {
	users := make(map[string]bool)
	for i := range rows {
		users[fmt.Sprintf("%.200q", cmp.Or(rows[i].Principal.String(), "several users"))] = true
	}
	return wording.SomeOf(slices.Sorted(maps.Keys(users)))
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
	switch {
	case row.Merged && row.Host.IsValid():
		client = fmt.Sprintf("clients %.200q at %s", row.ClientID+"*", row.Host)
	case row.Merged:
		client = "several clients"
	}

	switch {
	case row.Resource.Type == acl.TypeCluster:
		return client, fmt.Sprintf("%s on the cluster", row.Operation)
	case row.Unnamed && row.Resource.Name != "":
		return client, fmt.Sprintf("%s on some %s that begins with %.200q", row.Operation, row.Resource.Type, row.Resource.Name)
	case row.Unnamed:
		return client, fmt.Sprintf("%s on some %s", row.Operation, row.Resource.Type)
	}
	return client, fmt.Sprintf("%s on %s %.200q", row.Operation, row.Resource.Type, row.Resource.Name)
}
