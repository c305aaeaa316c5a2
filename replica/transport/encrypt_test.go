package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func encrypting(on bool) func(*Options) { return func(o *Options) { o.Encrypt = on } }

// serveEach runs serve for each connection to the returned address, and closes the connection afterwards.
func serveEach(t *testing.T, serve func(net.Conn)) string {
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	ln := listen(t)

	all.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			stop := context.AfterFunc(t.Context(), func() { _ = conn.Close() })
			all.Go(func() {
				defer stop()
				serve(conn)
				_ = conn.Close()
			})
		}
	})
	return ln.Addr().String()
}

// between returns the address of a proxy that passes each connection to a node.
func between(t *testing.T, to *TCP, pass func(dialler, acceptor net.Conn)) string {
	return serveEach(t, func(dialler net.Conn) {
		acceptor, err := net.Dial("tcp", to.Addr().String())
		if err != nil {
			return
		}
		pass(dialler, acceptor)
		_ = acceptor.Close()
	})
}

// both passes and records both directions.
func (x *tap) both(dialler, acceptor net.Conn) {
	var back sync.WaitGroup
	back.Go(func() { x.pass(acceptor, dialler) })
	x.pass(dialler, acceptor)
	back.Wait()
}

func (x *tap) shows(text string) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return bytes.Contains(x.sent, []byte(text))
}

func TestEitherSideCanAskForEncryption(t *testing.T) {
	for _, asks := range []struct{ dialler, acceptor bool }{{false, false}, {true, false}, {false, true}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", asks), func(t *testing.T) {
			receiver := &recorder{stream: func(context.Context, kafkaproto.NodeID, uint16, []byte) (io.ReadCloser, error) {
				return io.NopCloser(strings.NewReader("a snapshot")), nil
			}}
			one, two := startNode(t, 1, &recorder{}, encrypting(asks.dialler)), startNode(t, 2, receiver, encrypting(asks.acceptor))
			wire := &tap{}
			addr := between(t, two, wire.both)
			one.SetPeers(map[kafkaproto.NodeID]Peer{2: {Addr: addr}})

			if _, err := one.Call(t.Context(), 2, 1, []byte("a command")); err != nil {
				t.Fatal(err)
			}
			if _, err := one.CallAddr(t.Context(), addr, 1, []byte("a join request")); err != nil {
				t.Fatal(err)
			}
			stream, err := one.OpenStream(t.Context(), 2, 1, nil)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(stream); err != nil || string(got) != "a snapshot" {
				t.Fatalf("stream: %q, %v", got, err)
			}
			_ = stream.Close()

			m := appendMessage(group(1), 1, 3<<20)
			one.Send(2, m)
			eventually(t, "the batch arrives", func() bool { return len(receiver.received()) == 1 })
			if !bytes.Equal(payloadOf(&receiver.received()[0]), payloadOf(&m)) {
				t.Error("the batch has changed")
			}

			for _, text := range []string{"a command", "a join request", "a snapshot", string(payloadOf(&m)[:16])} {
				if want := !asks.dialler && !asks.acceptor; wire.shows(text) != want {
					t.Errorf("%q is on the wire: %t, want %t", text, !want, want)
				}
			}
		})
	}
}

func TestEncryptReplacesOpenConnections(t *testing.T) {
	for side := range 2 {
		nodes := []*TCP{startNode(t, 1, &recorder{}, nil), startNode(t, 2, &recorder{}, nil)}
		wire := &tap{}
		nodes[0].SetPeers(map[kafkaproto.NodeID]Peer{2: {Addr: between(t, nodes[1], wire.both)}})
		call := func(text string) {
			eventually(t, "a call succeeds", func() bool {
				_, err := nodes[0].Call(t.Context(), 2, 1, []byte(text))
				return err == nil
			})
		}

		call("the first call")
		nodes[side].Encrypt()
		eventually(t, "the connection is replaced", func() bool { return strings.Count(nodes[0].handler.(*recorder).events(), "up") > 1 })
		call("the second call")
		if !wire.shows("the first call") || wire.shows("the second call") {
			t.Errorf("node %d: the wire must show only the first call", side+1)
		}
	}
}

// wantRejected checks that node 1 gets no call through a proxy, because a proof is wrong.
func wantRejected(t *testing.T, dialler, acceptor bool, pass func(dialler, acceptor net.Conn)) {
	t.Helper()
	receiver := &recorder{}
	one, two := startNode(t, 1, &recorder{}, encrypting(dialler)), startNode(t, 2, receiver, encrypting(acceptor))

	_, err := one.CallAddr(t.Context(), between(t, two, pass), 1, nil)
	if !errors.Is(err, refusedSecret) || !receiver.silent() {
		t.Errorf("the call: %v, want %v", err, refusedSecret)
	}
}

func TestDowngradeIsRejected(t *testing.T) {
	t.Run("an older version in the hello", func(t *testing.T) {
		wantRejected(t, true, true, func(dialler, acceptor net.Conn) {
			var h [helloSize]byte
			_, _ = io.ReadFull(dialler, h[:])
			h[4] = uint8(feature.Level12)
			putSum(h[:])
			_, _ = acceptor.Write(h[:])
			new(tap).both(dialler, acceptor)
		})
	})

	t.Run("no wish", func(t *testing.T) {
		wantRejected(t, true, false, func(dialler, acceptor net.Conn) {
			passGreetings(dialler, acceptor, 0)
			new(tap).both(impersonate(dialler), acceptor)
		})
	})
}

func TestRelayIsRejected(t *testing.T) {
	wantRejected(t, true, true, func(dialler, acceptor net.Conn) {
		passGreetings(dialler, acceptor, 1)
		new(tap).both(impersonate(dialler), tls.Client(acceptor, &tls.Config{InsecureSkipVerify: true}))
	})
}

// passGreetings forwards the hello and the welcome, and replaces the wish.
func passGreetings(dialler, acceptor net.Conn, wish byte) {
	_, _ = io.CopyN(acceptor, dialler, helloSize)
	_, _ = io.CopyN(dialler, acceptor, welcomeSize)
	_, _ = io.CopyN(io.Discard, dialler, 1)
	_, _ = acceptor.Write([]byte{wish})
}

// impersonate ends the dialling node's TLS.
func impersonate(dialler net.Conn) net.Conn {
	certificate, _ := throwawayCertificate() // Without it the test fails.
	return tls.Server(dialler, &tls.Config{Certificates: []tls.Certificate{certificate}})
}

func TestEncryptionNeedsTheSecret(t *testing.T) {
	t.Run("of the dialling node", func(t *testing.T) {
		receiver := &recorder{}
		two := startNode(t, 2, receiver, encrypting(true))
		conn, err := net.Dial("tcp", two.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()

		p := two.party()
		p.secret = []byte("another secret, as long")
		if _, err = p.dial(conn, roleJoin, NoNode); !errors.Is(err, refusedSecret) || p.encrypted == nil {
			t.Fatalf("the handshake: %v, want %v inside TLS", err, refusedSecret)
		}

		_, _ = p.encrypted.Write(idFrame(kindCall, 1, []byte{0, 1}))
		if n, _ := p.encrypted.Read(make([]byte, 1)); n > 0 || !receiver.silent() {
			t.Error("a call was served")
		}
	})

	t.Run("of the dialled node", func(t *testing.T) {
		addr := serveEach(t, func(dialler net.Conn) {
			_, _ = io.CopyN(io.Discard, dialler, helloSize)
			w := (&welcome{Version: handshakeVersion(), Secret: true, Encrypt: true, Node: 2}).encode()
			_, _ = dialler.Write(w[:])
			_, _ = io.CopyN(io.Discard, dialler, 1)

			session := impersonate(dialler)
			_, _ = io.CopyN(io.Discard, session, proofSize)
			_, _ = session.Write(make([]byte, verdictSize))
		})

		_, err := startNode(t, 1, &recorder{}, nil).CallAddr(t.Context(), addr, 1, nil)
		if !errors.Is(err, refusedSecret) {
			t.Errorf("the call: %v, want %v", err, refusedSecret)
		}
	})
}

// olderNode accepts as release 0.12 does. It reports the end of each connection that has passed its handshake.
func olderNode(t *testing.T, ended chan<- struct{}) string {
	return serveEach(t, func(dialler net.Conn) {
		var h [helloSize]byte
		_, _ = io.ReadFull(dialler, h[:])
		if _, err := parseHello(&h); err != nil {
			return
		}
		w := (&welcome{Version: uint8(feature.Level12), Secret: true, Node: 2, Incarnation: 1}).encode()
		_, _ = dialler.Write(w[:])
		if _, err := io.CopyN(io.Discard, dialler, proofSize); err != nil {
			return
		}

		proof := prove(testSecret, labelAccept, &h, &w, nil)
		_, _ = dialler.Write(append([]byte{0}, proof[:]...))
		_, _ = io.Copy(io.Discard, dialler)
		select {
		case ended <- struct{}{}:
		default:
		}
	})
}

func TestFinalizationEndsClearText(t *testing.T) {
	events, ended := &recorder{}, make(chan struct{}, 1)
	one := startNode(t, 1, events, encrypting(true))
	older := olderNode(t, ended)
	finalize := func(level feature.Level) { one.SetPeers(map[kafkaproto.NodeID]Peer{2: {Addr: older, Level: level}}) }

	finalize(feature.Level12)
	eventually(t, "the older node is up", func() bool { return events.events() == "up 2.1" })
	if got, want := one.Security()[0], (PeerSecurity{Node: 2, Addr: older, ClearText: true, HasSecret: true}); got != want {
		t.Errorf("the connection is reported as %+v", got)
	}
	if _, verdict := dialAsOldest(t, one, roleJoin); verdict != refusedNothing {
		t.Fatalf("a join at level 12: %v", verdict)
	}

	finalize(feature.Level13)
	eventually(t, "its connection has ended", func() bool { return len(ended) > 0 })
	eventually(t, "it is no longer reported", func() bool { return !one.Security()[0].ClearText })
	restarted := startNode(t, 1, &recorder{}, func(o *Options) {
		o.Encrypt = true
		o.RecordedLevel = feature.Level13
	})
	for name, node := range map[string]*TCP{"running": one, "restarted": restarted} {
		for r := range roles {
			if _, verdict := dialAsOldest(t, node, r); verdict != refusedVersion {
				t.Errorf("%s, role %v: %v, want %v", name, r, verdict, refusedVersion)
			}
		}

		conn, err := net.Dial("tcp", older)
		if err != nil {
			t.Fatal(err)
		}
		p := node.party()
		if _, err := p.dial(conn, roleJoin, NoNode); !errors.Is(err, refusedVersion) {
			t.Errorf("%s, a call to the older node: %v, want %v", name, err, refusedVersion)
		}
		_ = conn.Close()
	}
}
