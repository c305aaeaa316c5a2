package node

import (
	"fmt"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/ports"
)

// serveOnce returns the address of a listener that passes its first connection to a function.
func serveOnce(t *testing.T, serve func(net.Conn)) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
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
	t.Parallel()
	own := fmt.Sprint("127.0.0.1:", ports.Free(t, 1)[0])
	proxy := serveOnce(t, func(conn net.Conn) {
		if behind, err := net.Dial("tcp", own); err == nil {
			_, _ = io.Copy(conn, behind) // A failure shows as a wrong result.
			_ = behind.Close()
		}
	})
	if self, err := loopsBack(t.Context(), nil, proxy, own); !self || err != nil {
		t.Errorf("through a proxy: %v, %v", self, err)
	}
	other := serveOnce(t, func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) })
	if self, err := loopsBack(t.Context(), nil, other, own); self || err != nil {
		t.Errorf("another node: %v, %v", self, err)
	}
	if _, err := loopsBack(t.Context(), nil, serveOnce(t, func(net.Conn) {}), own); err == nil {
		t.Error("a proxy without a backend was taken for a node")
	}
}
