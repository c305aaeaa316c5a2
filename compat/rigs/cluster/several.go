package cluster

import (
	"fmt"
	"strings"
	"testing"
)

// StartSeveral starts n brokers that found one cluster, nodes 1 to n, and waits until all are ready.
// Options.Dir is not heeded: each has a directory of its own.
func StartSeveral(t testing.TB, n int, o Options) []*Broker {
	t.Helper()
	brokers := NewSeveral(t, n, o)
	StartAll(t, brokers)
	return brokers
}

// NewSeveral creates the brokers of StartSeveral without starting them.
func NewSeveral(t testing.TB, n int, o Options) []*Broker {
	t.Helper()
	peers := make([]string, n)
	for i := range peers {
		peers[i] = FreeAddress(t)
	}
	brokers := make([]*Broker, n)
	for i := range brokers {
		each := o
		each.Dir = t.TempDir()
		http := FreeAddress(t)
		each.Overrides = append([]string{
			fmt.Sprint("node.id=", i+1), "sluice.peer.listener=" + peers[i],
			"sluice.seeds=" + strings.Join(peers, ","), "sluice.http.listeners=" + http,
		}, o.Overrides...)
		brokers[i] = New(t, each)
		brokers[i].http, brokers[i].peer = http, peers[i]
	}
	return brokers
}

// StartAll launches the brokers together and waits until each is ready.
func StartAll(t testing.TB, brokers []*Broker) {
	t.Helper()
	for _, b := range brokers {
		if err := b.Launch(); err != nil {
			t.Fatal(err)
		}
	}
	for _, b := range brokers {
		if err := b.AwaitReady(); err != nil {
			t.Fatalf("%v\n%s", err, b.Output())
		}
	}
}
