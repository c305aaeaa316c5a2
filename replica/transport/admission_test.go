package transport

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/sluicelog/sluice/kafkaproto"
)

// knock shakes hands as p and reports what was said to it.
func knock(t *testing.T, at *TCP, p party, r role) error {
	t.Helper()
	c, err := net.Dial("tcp", at.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	p.random = rand.Reader
	_, err = p.dial(c, r, 2)
	return err
}

// TestMembers: who holds the secret and is no member may ask to join, and nothing else, under any number; who
// was a member is hung up on.
func TestMembers(t *testing.T) {
	var gone atomic.Bool
	b := &recorder{}
	two := startNode(t, 2, b, func(o *Options) {
		o.Member = func(n kafkaproto.NodeID) bool { return n == 1 && !gone.Load() || n == 2 }
	})
	stranger := party{cluster: "c", node: 99, incarnation: 1, secret: testSecret}
	for r := range roleJoin {
		if err := knock(t, two, stranger, r); !errors.Is(err, refusedStranger) {
			t.Errorf("node 99 on %v: %v", r, err)
		}
	}
	if !b.silent() {
		t.Error("the handler heard of it")
	}
	none := startNode(t, 99, &recorder{}, nil)
	if out, err := none.CallAddr(t.Context(), two.Addr().String(), 7, nil); err != nil || string(out) != "-1 7 " {
		t.Errorf("a wish to join: %q, %v", out, err)
	}
	a := &recorder{}
	one := startNode(t, 1, a, nil)
	two.SetPeers(map[kafkaproto.NodeID]Peer{1: {Addr: one.Addr().String()}})
	one.SetPeers(map[kafkaproto.NodeID]Peer{2: {Addr: two.Addr().String()}})
	eventually(t, "node 2 is up", func() bool { return a.events() == "up 2.1" })
	gone.Store(true)
	two.SetPeers(nil)
	eventually(t, "node 1 is hung up on", func() bool { return a.events() == "up 2.1, down 2" })
}

// TestTwin: a process that takes the number of a node that lives is refused, whatever incarnation it claims,
// and the node's own connections stay.
func TestTwin(t *testing.T) {
	a, b := &recorder{}, &recorder{}
	one, two := startPair(t, a, b, nil)
	two.SetPeers(map[kafkaproto.NodeID]Peer{1: {Addr: one.Addr().String()}})
	eventually(t, "node 1 is up", func() bool { return b.events() == "up 1.1" })
	twin := party{cluster: "c", node: 1, incarnation: 1 << 60, secret: testSecret}
	if err := knock(t, two, twin, roleControl); !errors.Is(err, refusedTwin) {
		t.Errorf("a second node 1: %v", err)
	}
	if _, err := one.Call(t.Context(), 2, 1, nil); err != nil || a.events() != "up 2.1" {
		t.Errorf("the first one after that: %v, %s", err, a.events())
	}
	_ = one.Close() // a restart is no twin
	eventually(t, "node 1 is down", func() bool { return b.events() == "up 1.1, down 1" })
	if err := knock(t, two, twin, roleControl); err != nil {
		t.Errorf("node 1 after its restart: %v", err)
	}
}

// from is a connection that comes from an address of its own.
type from struct {
	net.Conn
	host string
}

func (c from) RemoteAddr() net.Addr { return stringAddr(c.host + ":1") }

// TestFlood: a machine that opens connection after connection keeps no other one's handshake from ending.
func TestFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ln := newPipeListener()
		n, err := NewTCP(Options{ClusterID: "c", Node: 2, Secret: testSecret, listener: ln})
		if err != nil {
			t.Fatal(err)
		}
		n.Start(&recorder{})
		var open []net.Conn
		dial := func(host string) net.Conn {
			near, far := net.Pipe()
			ln.conns <- from{far, host}
			open = append(open, near)
			return near
		}
		slow := dial("192.0.2.1") // a member over a long line
		for i := range 10 * maxWaiting {
			dial(fmt.Sprintf("192.0.2.%d", 2+i%2))
			synctest.Wait()
		}
		p := party{cluster: "c", node: 1, incarnation: 1, secret: testSecret, random: rand.Reader}
		if _, err := p.dial(slow, roleControl, 2); err != nil {
			t.Errorf("a member behind the flood: %v", err)
		}
		n.mu.Lock()
		waiting := len(n.mu.order)
		n.mu.Unlock()
		if waiting > maxWaiting {
			t.Errorf("%d handshakes are under way", waiting)
		}
		_ = n.Close()
		for _, c := range open {
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
				t.Errorf("a connection after Close: %v", err)
			}
			_ = c.Close()
		}
	})
}

// TestStats: both sides count the same bytes, also over connections that were made anew.
func TestStats(t *testing.T) {
	a, b := &recorder{}, &recorder{}
	one, two := startPair(t, a, b, nil)
	two.SetPeers(map[kafkaproto.NodeID]Peer{1: {Addr: one.Addr().String()}})
	eventually(t, "node 1 is up", func() bool { return b.events() == "up 1.1" })
	one.Send(2, appendMessage(group(1), 1, 3<<20, 100))
	if _, err := one.Call(t.Context(), 2, 1, make([]byte, 1<<19)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "both agree", func() bool {
		x, y := one.Stats()[0], two.Stats()[0]
		return x.Node == 2 && y.Node == 1 && x.Up && y.Up && x.Sent > 3<<20+1<<19 && x.Sent == y.Received &&
			x.Received == y.Sent && x.Received > 1<<19 && x.Waiting == 0 && x.Dropped == 0
	})
	_ = two.Close()
	eventually(t, "node 2 is down", func() bool { return !one.Stats()[0].Up })
	eventually(t, "what cannot be sent is counted", func() bool { // not what waits for a dial that is under way
		one.Send(2, voteMessage(group(1), 1))
		x := one.Stats()[0]
		return x.Dropped > 0 && x.Sent >= 3<<20
	})
}

// TestOtherSecrets: the accepting side takes each of its secrets, and proves the one that the caller used.
func TestOtherSecrets(t *testing.T) {
	other := []byte("the secret of a super user")
	two := startNode(t, 2, &recorder{}, func(o *Options) { o.OtherSecrets = [][]byte{other} })
	for secret, want := range map[string]error{string(testSecret): nil, string(other): nil, "the secret of another user": refusedSecret} {
		if err := knock(t, two, party{cluster: "c", node: 1, incarnation: 1, secret: []byte(secret)}, roleJoin); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", secret, err, want)
		}
	}
}

// TestFallbackSecrets: a node dials with each of its secrets until the other node accepts one.
func TestFallbackSecrets(t *testing.T) {
	addr := startNode(t, 2, &recorder{}, nil).Addr().String()
	for last, want := range map[string]error{string(testSecret): nil, "the secret of another user": refusedSecret} {
		one := startNode(t, 1, &recorder{}, func(o *Options) {
			o.Secret, o.FallbackSecrets = []byte("the secret of this node"), [][]byte{[]byte("the secret of a third node"), []byte(last)}
		})
		if _, err := one.CallAddr(t.Context(), addr, 7, nil); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", last, err, want)
		}
		if first := one.secrets.of(addr).accepted; want == nil && first != 2 {
			t.Errorf("the next connection begins with secret %d", first)
		}
	}
}
