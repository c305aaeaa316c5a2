package node

import (
	"net"
	"testing"
)

func TestHostForClient(t *testing.T) {
	const gateway, neighbor, own = "10.0.0.1", "10.0.0.7", "10.0.0.2"
	for _, c := range []struct {
		name                       string
		inContainer                bool
		bound, client, local, want string
	}{
		{name: "a published port", inContainer: true, client: gateway, local: own, want: "localhost"},
		{name: "a published port of 0.0.0.0", inContainer: true, bound: "0.0.0.0", client: gateway, local: own, want: "localhost"},
		{name: "a published port of a name", inContainer: true, bound: "kafka", client: gateway, local: own, want: "localhost"},
		{name: "a container's listener with an address", inContainer: true, bound: own, client: gateway, local: own, want: own},
		{name: "another container", inContainer: true, client: neighbor, local: own, want: own},
		{name: "a sidecar", inContainer: true, client: "127.0.0.6", local: own, want: own},
		{name: "a virtual machine's host", client: gateway, local: own, want: own},
		{name: "a virtual machine's host and an address", bound: own, client: gateway, local: own, want: own},
		{name: "a virtual machine's host and a name", bound: "a", client: gateway, local: own, want: "a"},
		{name: "a public name", bound: "a.example", client: "203.0.113.5", local: own, want: "a.example"},
		{name: "a client that may not know the name", bound: "a", client: neighbor, local: own, want: own},
		{name: "a pod or a VPN in the shared range", bound: "a", client: "100.96.1.7", local: own, want: own},
		{name: "loopback", bound: "localhost", client: "127.0.0.1", local: "127.0.0.1", want: "127.0.0.1"},
	} {
		s := surroundings{gateway: net.ParseIP(gateway), inContainer: c.inContainer}
		if got := s.hostFor(c.bound, net.ParseIP(c.client), net.ParseIP(c.local)); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
