package memnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/network"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func want(t *testing.T, what string, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Errorf("%s: got %v, want %v", what, err, target)
	}
}

func pair(t *testing.T, from, to network.Network) (client, server net.Conn, l net.Listener) {
	l = must(network.Listen(to, net.ListenConfig{}, "127.0.0.1:0"))
	client = must(network.Dial(t.Context(), from, net.Dialer{}, l.Addr().String()))
	server = must(l.Accept())
	t.Cleanup(func() { _, _, _ = client.Close(), server.Close(), l.Close() })
	return client, server, l
}

func read(c net.Conn) error {
	_, err := c.Read(make([]byte, 1))
	return err
}

// The same checks run on the kernel's network, so that this one cannot differ unnoticed.
func TestBehavesLikeTCP(t *testing.T) {
	check := func(t *testing.T, n network.Network) {
		client, server, l := pair(t, n, n)
		if a, b := client.LocalAddr().(*net.TCPAddr), server.RemoteAddr().(*net.TCPAddr); a.String() != b.String() {
			t.Errorf("the client is at %v, and the server sees %v", a, b)
		}
		_, err := network.Listen(n, net.ListenConfig{}, l.Addr().String())
		want(t, "second listener", err, syscall.EADDRINUSE)

		sent := make([]byte, 3*window)
		must(rand.NewChaCha8([32]byte{}).Read(sent))
		go func() {
			must(client.Write(sent))
			_ = client.(interface{ CloseWrite() error }).CloseWrite()
		}()
		if !bytes.Equal(must(io.ReadAll(server)), sent) {
			t.Error("the bytes differ")
		}
		must(server.Write([]byte("ab")))
		want(t, "read after a half-close", read(client), nil)

		client, server, _ = pair(t, n, n)
		time.AfterFunc(time.Millisecond, func() { _ = server.SetReadDeadline(time.Now()) })
		want(t, "deadline set during a read", read(server), os.ErrDeadlineExceeded)
		_ = server.SetReadDeadline(time.Time{})
		must(client.Write([]byte("ab")))
		want(t, "read", read(server), nil)
		_ = server.Close()
		want(t, "read after Close", read(server), net.ErrClosed)
		want(t, "peer closed with unread bytes", read(client), syscall.ECONNRESET)

		_ = l.Close()
		_, err = l.Accept()
		want(t, "accept after Close", err, net.ErrClosed)
	}
	t.Run("kernel", func(t *testing.T) { check(t, nil) })
	t.Run("memory", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { check(t, New().Host("a")) }) })
}

func TestFaultsHoldBytesUntilTheyEnd(t *testing.T) {
	for name, set := range map[string]func(n *Network, b *Host, on bool){
		"cut":   func(n *Network, _ *Host, on bool) { n.SetCut("a", "b", on) },
		"pause": func(_ *Network, b *Host, on bool) { b.SetPaused(on) },
	} {
		synctest.Test(t, func(t *testing.T) {
			n := New()
			b := n.Host("b")
			client, server, _ := pair(t, n.Host("a"), b)
			set(n, b, true)
			began := time.Now()
			time.AfterFunc(time.Minute, func() { set(n, b, false) })
			must(client.Write([]byte("a")))
			if err := read(server); err != nil || time.Since(began) != time.Minute {
				t.Errorf("%s: the read returned %v after %v", name, err, time.Since(began))
			}
		})
	}
}

func TestDialOverCutLinkTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		l := must(n.Host("b").Listen(net.ListenConfig{}, ":0"))
		n.SetCut("b", "a", true)
		_, err := n.Host("a").Dial(t.Context(), net.Dialer{Timeout: time.Second}, l.Addr().String())
		want(t, "dial", err, context.DeadlineExceeded)
	})
}

func TestKillClosesEverything(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		a, b := n.Host("a"), n.Host("b")
		client, _, l := pair(t, a, b)
		b.Kill()
		want(t, "read", read(client), io.EOF)
		must(client.Write([]byte("a")))
		time.Sleep(2 * Latency)
		_, err := client.Write([]byte("a"))
		want(t, "second write", err, syscall.EPIPE)
		_, err = a.Dial(t.Context(), net.Dialer{}, l.Addr().String())
		want(t, "dial", err, syscall.ECONNREFUSED)
		must(a.Listen(net.ListenConfig{}, l.Addr().String()))
		_, err = b.Dial(t.Context(), net.Dialer{}, l.Addr().String())
		want(t, "dial by the killed host", err, syscall.ENETUNREACH)
	})
}

func TestLatencies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 70 * time.Millisecond
		n := New()
		n.SetLatencies(func(from, to string) time.Duration {
			if from == "far" || to == "far" {
				return roundTrip / 2
			}
			return 0
		})

		for name, wanted := range map[string]time.Duration{"near": 2 * Latency, "far": roundTrip} {
			began := time.Now()
			client, server, _ := pair(t, n.Host(name), n.Host("server"))
			if took := time.Since(began); took != wanted-Latency {
				t.Errorf("%s: connecting took %v, want %v", name, took, wanted-Latency)
			}

			began = time.Now()
			must(client.Write([]byte("a")))
			want(t, "request", read(server), nil)
			must(server.Write([]byte("b")))
			want(t, "response", read(client), nil)
			if took := time.Since(began); took != wanted {
				t.Errorf("%s: a round trip took %v, want %v", name, took, wanted)
			}
		}
	})
}
