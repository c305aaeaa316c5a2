package transport

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// dialAsOldest performs the handshake of the oldest supported release and returns the verdict.
func dialAsOldest(t *testing.T, to *TCP, r role) (net.Conn, refusal) {
	t.Helper()
	conn, err := net.Dial("tcp", to.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(20 * time.Second))
	h := (&hello{Version: uint8(oldestPeer), Role: r, Secret: true, Cluster: "c", From: 3, To: 1, Incarnation: 1}).encode()
	var w [welcomeSize]byte
	var verdict [verdictSize]byte
	conn.Write(h[:])
	io.ReadFull(conn, w[:])
	if got, _ := parseWelcome(&w); got.Status != refusedNothing {
		return conn, got.Status
	}
	proof := prove(testSecret, labelDial, &h, &w, nil)
	conn.Write(proof[:])
	if _, err := io.ReadFull(conn, verdict[:]); err != nil {
		t.Fatal(err)
	}
	return conn, refusal(verdict[0])
}

func TestFinalizedLevel(t *testing.T) {
	const undeclaredMethod = 0xfff
	events := &recorder{}
	one, two := startPair(t, events, &recorder{}, nil)
	finalize := func(level feature.Level) {
		one.SetPeers(map[kafkaproto.NodeID]Peer{2: {Addr: two.Addr().String(), Level: level}})
	}
	finalize(feature.Base)
	_, callErr := one.Call(t.Context(), 2, undeclaredMethod, nil)
	_, streamErr := one.OpenStream(t.Context(), 2, undeclaredMethod, nil)
	if !errors.Is(callErr, kerr.UnsupportedVersion) || !errors.Is(streamErr, kerr.UnsupportedVersion) {
		t.Errorf("a new method at level 1: %v, %v", callErr, streamErr)
	}
	older, verdict := dialAsOldest(t, one, roleControl)
	if verdict != refusedNothing {
		t.Fatalf("an older peer at level 1: %v", verdict)
	}

	finalize(feature.Newest())
	if _, err := older.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the connection of the older peer: %v, want EOF", err)
	}
	for r, want := range map[role]refusal{roleControl: refusedVersion, roleData0: refusedVersion, roleJoin: refusedNothing} {
		if _, got := dialAsOldest(t, one, r); got != want {
			t.Errorf("role %v: %v, want %v", r, got, want)
		}
	}
	if _, err := one.Call(t.Context(), 2, undeclaredMethod, nil); err != nil || events.events() != "up 2.1" {
		t.Errorf("call after finalization: %v; events %q", err, events.events())
	}
}

func TestOldReleaseCannotDial(t *testing.T) {
	for r := range roles {
		handler, log := &recorder{}, &logs{}
		two := startNode(t, 2, handler, logTo(log))
		conn, err := net.Dial("tcp", two.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		h := (&hello{Version: uint8(feature.Level11), Role: r, Secret: true, Cluster: "c", From: 1, To: 2}).encode()
		conn.Write(h[:])
		var response [welcomeSize]byte
		io.ReadFull(conn, response[:])
		if w, err := parseWelcome(&response); err != nil || w.Status != refusedVersion {
			t.Errorf("role %v: status %d (%v), want one that the old release knows", r, w.Status, err)
		}
		eventually(t, "the log names the remedy", func() bool { return strings.Contains(log.String(), refusedRelease.Error()) })
	}
}

func TestOldReleaseIsNotDialled(t *testing.T) {
	old := serveEach(t, func(conn net.Conn) {
		io.CopyN(io.Discard, conn, helloSize)
		w := (&welcome{Version: uint8(feature.Level11), Secret: true, Node: 2}).encode()
		conn.Write(w[:])
	})

	for name, dial := range map[string]func(*TCP){
		"member": func(n *TCP) { n.SetPeers(map[kafkaproto.NodeID]Peer{2: {Addr: old}}) },
		"join":   func(n *TCP) { n.CallAddr(t.Context(), old, 1, nil) },
	} {
		log := &logs{}
		dial(startNode(t, 1, &recorder{}, logTo(log)))
		eventually(t, name+": the log names the remedy", func() bool { return strings.Contains(log.String(), refusedRelease.Error()) })
	}
}
