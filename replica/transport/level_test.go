package transport

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// dialAtLevel1 performs the handshake of a level 1 broker and returns the verdict.
func dialAtLevel1(t *testing.T, to *TCP, r role) (net.Conn, refusal) {
	t.Helper()
	conn, err := net.Dial("tcp", to.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(20 * time.Second))
	h := (&hello{Version: 1, Role: r, Secret: true, Cluster: "c", From: 3, To: 1, Incarnation: 1}).encode()
	var w [welcomeSize]byte
	var verdict [verdictSize]byte
	conn.Write(h[:])
	io.ReadFull(conn, w[:])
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
	older, verdict := dialAtLevel1(t, one, roleControl)
	if verdict != refusedNothing {
		t.Fatalf("a level 1 peer at level 1: %v", verdict)
	}

	finalize(feature.Newest())
	if _, err := older.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the connection of the level 1 peer: %v, want EOF", err)
	}
	for r, want := range map[role]refusal{roleControl: refusedVersion, roleData0: refusedVersion, roleJoin: refusedNothing} {
		if _, got := dialAtLevel1(t, one, r); got != want {
			t.Errorf("role %v: %v, want %v", r, got, want)
		}
	}
	if _, err := one.Call(t.Context(), 2, undeclaredMethod, nil); err != nil || events.events() != "up 2.1" {
		t.Errorf("call after finalization: %v; events %q", err, events.events())
	}
}
