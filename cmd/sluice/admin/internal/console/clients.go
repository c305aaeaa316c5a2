package console

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/ext/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/controller/acl"
)

func clientList(r *request) (*page, error) {
	p := &page{Title: "Clients", Subtitle: "Open connections to the Kafka listeners of all brokers.", Live: true}
	if !r.mayDescribe(acl.Cluster()) {
		return p, service.Errorf(service.Denied, "%s lacks the Describe permission on the cluster", r.user.Principal)
	}
	p.Toolbar = r.searchBox("Filter by client ID, principal, address or software")
	report := r.activity(activity.Query{Connections: true})
	all := slices.DeleteFunc(report.Connections, func(c activity.Connection) bool {
		return !r.matches(c.ClientID, c.Principal, c.Address, c.Software)
	})
	slices.SortFunc(all, func(a, b activity.Connection) int {
		return cmp.Or(cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.Address, b.Address))
	})
	t := newTable("", "Client ID", "Principal", "Address", "Broker", "Last request", "Requests", "Throttled")
	t.Empty = r.nothing("No clients", "No Kafka client is connected.")
	for _, c := range paginate(r, t, all) {
		t.add(long(cmp.Or(c.ClientID, absent)).noting(c.Software), long(c.Principal), text(c.Address), text(digits(c.Broker)+" · "+c.Listener),
			text(c.LastAPI), number(count(c.Requests)), number(duration(c.ThrottledMs)))
	}
	p.warnIfPartial(report)
	return p.add(t), nil
}
