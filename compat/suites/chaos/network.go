package chaos

import "testing"

// clients is the end of the network at which the test's clients are; brokers are the ends 1, 2, and so on.
const clients = 0

// site is where a broker listens, and where others reach it.
type site struct {
	within           []string // command that runs the broker's: cluster.Options.Within
	client, peer     string   // its listeners
	toClient, toPeer string   // the same as others reach them
}

// network lies between the brokers, and between them and the clients.
type network interface {
	// site of broker n, from 1.
	site(n int) site
	// movePeer gives the site of broker n a new peer address.
	movePeer(n int)
	// cut loses what from sends to another end, without a word to either; connections stay. heal ends it.
	cut(from, to int)
	heal(from, to int)
}

// newNetwork gives n brokers namespaces of their own, or proxies where that is not allowed. pid tells the
// process of a broker, 0 when there is none.
func newNetwork(t testing.TB, n int, pid func(broker int) int) network {
	t.Helper()
	spaces, err := newNamespaces(t, n)
	if err == nil {
		t.Log("each broker has a network namespace")
		return spaces
	}
	t.Logf("no network namespaces (%v): the brokers are reached through proxies", err)
	return newProxies(t, n, pid)
}
