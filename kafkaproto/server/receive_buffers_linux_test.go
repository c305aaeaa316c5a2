package server

import (
	"bytes"
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// connectedSocket returns both ends of a connection that has been served.
func connectedSocket(t *testing.T, s *Server) (*client, linuxSocket) {
	c := dial(t, s)
	c.send([]byte("hello"))
	c.want("hello")

	socket, tuned := newTunedSocket(s.OpenConns()[0].raw.(*net.TCPConn)).(linuxSocket)
	if !tuned {
		t.Skip("resizing needs Linux 6.6.7")
	}
	if _, err := socket.get(unix.SO_BUF_LOCK); err != nil {
		t.Skip("the sandbox has no SO_BUF_LOCK")
	}
	return c, socket
}

func TestOlderKernelsKeepTheirTuning(t *testing.T) {
	for release, want := range map[string]bool{
		"":                            false,
		"4.4.0":                       false,
		"5.14.0-427.13.1.el9_4":       false,
		"5.15.0-105-generic":          false,
		"6.5.0-1025-azure":            false,
		"6.6.6":                       false,
		"6.6.7":                       true,
		"6.6.87.2-microsoft-standard": true,
		"6.12-amd64":                  true,
		"7.0.0":                       true,
	} {
		if got := resizesSafely(release); got != want {
			t.Errorf("release %q: got %t, want %t", release, got, want)
		}
	}
}

func TestKernelResizesBuffers(t *testing.T) {
	c, socket := connectedSocket(t, startServer(t, echo, Options{SendBuffer: 100_000}))
	for _, size := range []int64{2 << 20, 600 << 10, 1 << 20} {
		for !socket.resize(size) { // The client must use up the window first.
			c.send(make([]byte, smallFrame))
			c.recv()
		}
		if got := socket.size(); got < size*3/4 || got > size*5/4 {
			t.Errorf("the buffer has %d bytes, want %d", got, size)
		}

		c.send([]byte("a"))
		c.want("a")
	}

	socket.resumeTuning()
	if locks, _ := socket.get(unix.SO_BUF_LOCK); locks != unix.SOCK_SNDBUF_LOCK {
		t.Errorf("the locks are %d, want only that of the send buffer", locks)
	}
}

func TestServerSizesReceiveBuffers(t *testing.T) {
	for name, c := range map[string]struct {
		configured int
		want       int64
	}{
		"by the budget":                  {0, 1 << 20},
		"by socket.receive.buffer.bytes": {100_000, 200_000},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, func(r *Request) { r.ReplyBuf(bytes.Clone(r.Frame[:5]), r.Recycle) }, Options{RecvBuffer: c.configured})
			s.buffers.limit = 1<<20 - initialBuffer
			if err := s.Start(); err != nil {
				t.Fatal(err)
			}

			client, socket := connectedSocket(t, s)
			for range 20 {
				client.send(bytes.Repeat([]byte("a"), 2<<20))
				client.want("aaaaa")
			}
			if got := socket.size(); got < c.want*3/4 || got > c.want*5/4 {
				t.Errorf("the buffer has %d bytes, want %d", got, c.want)
			}
		})
	}
}
