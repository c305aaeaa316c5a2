package node

import (
	"fmt"
	"io"
	"testing"

	"github.com/sluicelog/sluice/replica/transport"
)

func TestOnlyAFormerAcceptorProvesAReplacement(t *testing.T) {
	twin := fmt.Errorf("handshake: %w", transport.ErrTwin)
	var a acceptors
	a.add(1)

	if a.hasSwitched(2, twin) {
		t.Error("a successor counts as replaced because a peer is still connected to its predecessor")
	}
	if a.hasSwitched(1, io.EOF) {
		t.Error("a lost connection counts as a replacement")
	}
	if !a.hasSwitched(1, twin) {
		t.Error("a peer that has switched to another process is not noticed")
	}
}
