package cli

import (
	"fmt"
	"net"
	"testing"
)

func TestConnectionToAnotherBrokerKeepsTheCause(t *testing.T) {
	up, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer up.Close()

	const down = "127.0.0.1:0" // Nothing can listen on this port.
	c := &client{dialer: &dialer{seeds: []string{down}}}
	_, refused := c.dialer.dial(t.Context(), "tcp", down)

	conn, err := c.dialer.dial(t.Context(), "tcp", up.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	got := c.explain(fmt.Errorf("unable to dial: %w", refused))
	if want := "lost the connection to " + down + ": " + why(refused); got.Error() != want || codeOf(got) != exitUnreachable {
		t.Errorf("got %q with status %d, want %q", got, codeOf(got), want)
	}
}
