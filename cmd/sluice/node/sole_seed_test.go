package node

import (
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
)

// serveOnce returns the address of a listener that passes its first connection to a function.
func serveOnce(t *testing.T, serve func(net.Conn)) string {
	t.Helper()
	l, err := listenLoopback()
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		if conn, err := l.Accept(); err == nil {
			serve(conn)
			_ = conn.Close()
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		running.Wait()
	})
	return l.Addr().String()
}

func TestLoopsBack(t *testing.T) {
	isolated(t, func(t *testing.T) {
		own := fmt.Sprint("127.0.0.1:", freePorts(t, 1)[0])
		proxy := serveOnce(t, func(conn net.Conn) {
			if behind, err := dialTCP(own); err == nil {
				_, _ = io.Copy(conn, behind) // A failure shows as a wrong result.
				_ = behind.Close()
			}
		})
		if self, err := loopsBack(t.Context(), testNetwork, proxy, own); !self || err != nil {
			t.Errorf("through a proxy: %v, %v", self, err)
		}
		other := serveOnce(t, func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) })
		if self, err := loopsBack(t.Context(), testNetwork, other, own); self || err != nil {
			t.Errorf("another node: %v, %v", self, err)
		}
		if _, err := loopsBack(t.Context(), testNetwork, serveOnce(t, func(net.Conn) {}), own); err == nil {
			t.Error("a proxy without a backend was taken for a node")
		}
	})
}
