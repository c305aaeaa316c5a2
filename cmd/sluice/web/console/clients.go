package console

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/clients"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/controller/acl"
)

func clientList(r *request) (*page, error) {
	p := &page{Title: "Clients", Subtitle: "Recent decisions about clients, the clients of the last 35 days, and open connections.", Live: true}
	if !r.mayDescribe(acl.Cluster()) {
		return p, ops.Errorf(ops.Denied, "%s lacks the Describe permission on the cluster", r.user.Principal)
	}
	p.Toolbar = r.searchBox("Filter by client ID, principal, address, software or resource",
		field{Name: "routine", Label: "Show routine events", Type: checkbox}, field{Name: "open", Label: "Only clients without a login or TLS", Type: checkbox})
	report := r.activity(activity.Query{Connections: true})
	ctx, cancel := ops.Optional(r.ctx)
	defer cancel()
	byClient := uses.Query{View: uses.ByClient}
	recent, recentErr := clients.List(ctx, r.client, byClient)

	encrypted := make(map[string]bool) // by listener; one that the history lacks may be open
	for _, row := range recent.Rows {
		encrypted[row.Listener] = !row.Cleartext && row.Listener != uses.HTTPListener
	}
	all := slices.DeleteFunc(report.Connections, func(c activity.Connection) bool {
		isSecured := c.Principal != uses.AnonymousPrincipal && encrypted[c.Listener]
		return !r.matches(c.ClientID, c.Principal, c.Address, c.Software, c.Listener) || (r.has("open") && isSecured)
	})
	slices.SortFunc(all, func(a, b activity.Connection) int {
		return cmp.Or(cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.Address, b.Address))
	})
	t := newTable("Connections", "Client ID", "Principal", "Address", "Broker", "Last request", "Requests", "Throttled")
	t.Empty = r.nothing("No clients", "No Kafka client is connected.")
	for _, c := range paginate(r, t, all) {
		t.add(long(cmp.Or(c.ClientID, absent)).noting(c.Software), long(c.Principal), text(c.Address), text(digits(c.Broker)+" · "+c.Listener),
			text(c.LastAPI), number(count(c.Requests)), number(duration(c.ThrottledMs)))
	}
	p.warnIfPartial(report)
	return p.add(decisionBlocks(r)...).add(listingBlocks(r, byClient, recent, recentErr)...).add(t), nil
}

func decisionBlocks(r *request) (blocks []block) {
	all, missing, err := cluster.Decisions(r.ctx, r.client)
	if err != nil {
		missing = []string{errorText(err)}
	}
	for _, why := range missing {
		blocks = append(blocks, notice{warn, "Decisions are incomplete.", sentence(why)})
	}
	all = slices.DeleteFunc(all, func(d activity.Decision) bool {
		return !r.matches(d.Fields()...) || d.Kind.Routine() && !r.has("routine") && !r.has("q")
	})
	t := newTable("Recent decisions", "Last time", "Decision", "Client", "Resource", "Reason", "Count")
	for _, d := range paginate(r, t, all) {
		t.add(text(timestamp(d.LastMs)).noting("Broker "+digits(d.Broker)), long(d.Kind.Title()).noting(d.Code),
			long(cmp.Or(d.Client(), absent)).noting(d.Principal), long(cmp.Or(d.Resource, absent)).noting(d.Request),
			long(d.Reason).noting(d.Remedy), number(count(d.Count)))
	}
	return append(blocks, t.unlessEmpty()...)
}
