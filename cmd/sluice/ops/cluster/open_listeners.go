package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/clients"
)

// OpenListener is a listener that is open in the same way on some brokers.
type OpenListener struct {
	uses.OpenListener
	Brokers []int32 `json:"brokers"`
}

func (r *HealthReport) addOpen(broker int32, listeners []uses.OpenListener) {
	for _, l := range listeners {
		at := slices.IndexFunc(r.Open, func(o OpenListener) bool {
			return o.Name == l.Name && o.Anonymous == l.Anonymous && o.Cleartext == l.Cleartext
		})
		if at < 0 {
			r.Open = append(r.Open, OpenListener{OpenListener: l, Brokers: []int32{broker}})
			continue
		}

		sum := &r.Open[at]
		sum.Brokers = append(sum.Brokers, broker)
		sum.Addresses = slices.Compact(slices.Sorted(slices.Values(slices.Concat(sum.Addresses, l.Addresses))))
		sum.WatchedMs = min(sum.WatchedMs, l.WatchedMs)
		sum.Add(l.Clients...)
	}
}

// Place names the addresses and the brokers.
func (l OpenListener) Place() string {
	return fmt.Sprintf("%s on broker %s", wording.SomeOf(l.Addresses), joinIDs(l.Brokers))
}

// Lacks says what the listener does not require.
func (l OpenListener) Lacks() string { return clients.Lacks(l.Anonymous, l.Cleartext) }

// Latest names the latest clients. Escape it for display.
func (l OpenListener) Latest() string {
	switch {
	case len(l.Clients) > 0:
	case l.WatchedMs == 0:
		return "unknown"
	default:
		return "none in the last " + clients.Age(l.WatchedMs)
	}

	var names []string
	for _, c := range l.Clients {
		name := cmp.Or(c.ClientID, "?") + "@" + cmp.Or(c.Host, "?")
		if c.Principal != uses.AnonymousPrincipal {
			name = strings.TrimSpace(c.Principal + " " + name)
		}
		names = append(names, fmt.Sprintf("%s (%s ago)", name, clients.Age(c.IdleMs)))
	}
	return strings.Join(names, ", ")
}
