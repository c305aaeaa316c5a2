package transport

import "net"

// ALPN is the application protocol that a node offers when it dials a peer over TLS.
const ALPN = "sluice-peer"

// IsHello reports whether the first four bytes of a connection without TLS come from a peer.
func IsHello(first [4]byte) bool { return first == handshakeMagic }

// Sharing describes a port that the transport shares with Kafka clients.
type Sharing struct {
	// Split, if set, takes over the bound socket and returns a listener for the connections of peers.
	Split func(net.Listener) net.Listener
	// ClientPort allows any listen address. A transport without authentication still accepts peers only from loopback.
	ClientPort bool
}
