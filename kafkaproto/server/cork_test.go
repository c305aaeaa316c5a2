package server

import (
	"bytes"
	"errors"
	"net"
	"os"
	"testing"

	"pgregory.net/rapid"
)

// recordingConn keeps what is written to it, or fails.
type recordingConn struct {
	net.Conn
	got    []byte
	writes int
	err    error
}

func (c *recordingConn) Write(p []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	c.got, c.writes = append(c.got, p...), c.writes+1
	return len(p), nil
}

func TestCorkKeepsBytesInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		socket := &recordingConn{}
		c := &corkedConn{Conn: socket}
		var want []byte
		write := func(label string) {
			for _, p := range rapid.SliceOf(rapid.SliceOfN(rapid.Byte(), 0, 12)).Draw(t, label) {
				want = append(want, p...)
				if n, err := c.Write(p); n != len(p) || err != nil {
					t.Fatalf("wrote %d of %d bytes: %v", n, len(p), err)
				}
			}
		}
		for range 2 {
			c.cork(make([]byte, 8))
			write("corked")
			if err := c.uncork(); err != nil {
				t.Fatal(err)
			}
			if write("uncorked"); !bytes.Equal(socket.got, want) {
				t.Fatalf("the socket got %x, want %x", socket.got, want)
			}
		}
	})
}

func TestCorkJoinsWritesAndReportsFailure(t *testing.T) {
	socket := &recordingConn{}
	c := &corkedConn{Conn: socket}
	c.cork(make([]byte, 8))
	for range 5 {
		if _, err := c.Write([]byte("abcd")); err != nil {
			t.Fatal(err)
		}
	}
	if socket.writes != 2 {
		t.Errorf("16 bytes left in %d writes, want 2", socket.writes)
	}
	socket.err = os.ErrDeadlineExceeded
	if err := c.uncork(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("uncork returned %v, want the socket's error", err)
	}
}
