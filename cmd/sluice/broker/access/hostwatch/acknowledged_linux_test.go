package hostwatch

import (
	"net"
	"testing"
	"time"
)

func TestKeepalivesCountAsPackets(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer func() { must(t, l.Close()) }()
	c, err := new(Memory).Watch(nil).Dial(t.Context(), net.Dialer{}, l.Addr().String())
	must(t, err)
	defer func() { must(t, c.Close()) }()

	// The handshake grows old, and then a keepalive is acknowledged, before Go's default would have sent one.
	deadline := time.Now().Add(14 * time.Second)
	for _, want := range []bool{false, true} {
		for acknowledged(c.(*conn).Conn, 500*time.Millisecond) != want {
			if time.Now().After(deadline) {
				t.Fatalf("acknowledged never returned %t", want)
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
}
