//go:build synctests

package bubble

import (
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// Distances gives the round trips of a bubble's links. A link takes at least 2 ms, which is also the default.
type Distances struct {
	// Brokers is the round trip between any two brokers.
	Brokers time.Duration
	// Clients is the round trip from the test's clients and commands to every broker.
	Clients time.Duration
	// Far lengthens the round trip between some brokers and all other brokers.
	Far map[*cluster.Broker]time.Duration
}

// SetDistances replaces the round trips of all links, at once and after restarts. A test may call it before it starts brokers.
func SetDistances(d Distances) {
	far := map[string]time.Duration{}
	for b, roundTrip := range d.Far {
		far[b.DataDir()] = roundTrip
	}

	current.setRoundTrips(d.Brokers, d.Clients, far)
}

// SetLinks limits what each broker sends to all others together, in bytes per second. 0 lifts the limit.
func SetLinks(bytesPerSecond float64) {
	current.net.SetRates(func(from, to string) float64 {
		if from == to || from == clients || to == clients {
			return 0
		}
		return bytesPerSecond
	})
}

// SetClientLink limits what the test's clients and commands send together, in bytes per second. It replaces SetLinks.
func SetClientLink(bytesPerSecond float64) {
	current.net.SetRates(func(from, _ string) float64 {
		if from != clients {
			return 0
		}
		return bytesPerSecond
	})
}
