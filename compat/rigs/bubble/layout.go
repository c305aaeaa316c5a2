package bubble

import (
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// Layout is a geography of brokers. Clients are near all of them.
type Layout struct {
	Name string

	between time.Duration // the round trip between any two brokers
	toOne   time.Duration // the round trip to the distant broker
}

// Layouts are three zones, three near regions, three continents, and two zones with a distant third broker.
var Layouts = []Layout{
	{Name: "2ms"},
	{Name: "30ms", between: 30 * time.Millisecond},
	{Name: "150ms", between: 150 * time.Millisecond},
	{Name: "one-far", toOne: 150 * time.Millisecond},
}

// LayoutOf returns the layouts in turn, for a seed or the position of a test in its table.
func LayoutOf(n uint64) Layout { return Layouts[n%uint64(len(Layouts))] }

// Longest returns the longest round trip between two brokers, or 0 if all are near.
func (l Layout) Longest() time.Duration { return max(l.between, l.toOne) }

// Apply replaces the round trips of all links. If the layout has one distant broker, that is far. On real time it does nothing.
func (l Layout) Apply(far *cluster.Broker) {
	if current == nil {
		return
	}
	current.setRoundTrips(l.between, 0, map[string]time.Duration{far.DataDir(): l.toOne})
}

// setRoundTrips implements Distances. The keys of far are data directories.
func (w *world) setRoundTrips(brokers, toClients time.Duration, far map[string]time.Duration) {
	w.net.SetLatencies(func(from, to string) time.Duration {
		switch {
		case from == to:
			return 0
		case from == clients || to == clients:
			return toClients / 2
		default:
			return max(brokers, far[from], far[to]) / 2
		}
	})
}
