package uses

import (
	"cmp"
	"slices"
)

// HTTPListener is the listener of all HTTP requests, including those for the schema registry.
const HTTPListener = "HTTP"

// MaxVisitors bounds OpenListener.Clients.
const MaxVisitors = 5

// OpenListener is a listener that takes clients without a login, or without TLS.
type OpenListener struct {
	Name      string   `json:"name"`
	Addresses []string `json:"addresses"`
	Anonymous bool     `json:"anonymous"`
	Cleartext bool     `json:"cleartext"`
	// Clients has the latest of those clients first. It is complete for WatchedMs, unless it is full.
	Clients   []Visitor `json:"clients,omitempty"`
	WatchedMs int64     `json:"watched_ms"`
}

// Visitor is a client of an OpenListener. The memory limit can cost it any of its texts.
type Visitor struct {
	Principal string `json:"principal"`
	ClientID  string `json:"client_id"`
	Host      string `json:"host"`
	IdleMs    int64  `json:"idle_ms"`
}

// Add includes clients, and keeps the latest.
func (l *OpenListener) Add(clients ...Visitor) {
	all := slices.Concat(l.Clients, clients)
	slices.SortFunc(all, func(a, b Visitor) int {
		return cmp.Or(cmp.Compare(a.IdleMs, b.IdleMs), cmp.Compare(a.ClientID, b.ClientID))
	})

	l.Clients = nil
	for _, v := range all {
		same := func(o Visitor) bool {
			return o.Principal == v.Principal && o.ClientID == v.ClientID && o.Host == v.Host
		}
		if len(l.Clients) < MaxVisitors && !slices.ContainsFunc(l.Clients, same) {
			l.Clients = append(l.Clients, v)
		}
	}
}
