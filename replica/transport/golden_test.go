package transport

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/raftdata"
)

// TestGoldenFrames pins the handshake, the kinds of frames and the encoding of Raft messages. Level 2
// uses the same bytes, except for the version in the handshake.
func TestGoldenFrames(t *testing.T) {
	var got strings.Builder
	h := (&hello{Version: 1, Role: roleBulk, Secret: true, Cluster: "c", From: 1, To: 2, Incarnation: 3, Nonce: [nonceSize]byte{4}}).encode()
	w := (&welcome{Version: 1, Status: refusedStranger, Secret: true, Node: 2, Incarnation: 5, Nonce: [nonceSize]byte{6}}).encode()
	fmt.Fprintf(&got, "%d roles, %d kinds\nhello %x\nwelcome %x\n", roles, kinds-1, h, w)
	for _, label := range []string{labelDial, labelAccept} {
		fmt.Fprintf(&got, "proof %x\n", prove([]byte("secret"), label, &h, &w, []byte("channel")))
	}
	for _, kind := range []uint8{kindRaft, kindLiveness, kindCall, kindCancel, kindAnswer, kindOpen, kindCredit, kindStop, kindChunk, kindEnd} {
		fmt.Fprintf(&got, "kind %d, body of %d to %d bytes: %x\n", kind, bodyMin[kind], bodyMax[kind], idFrame(kind, 7))
	}
	for kind := range raftdata.MessageType(64) {
		if !travels(kind) {
			continue
		}
		m := raftdata.Message{Type: kind, To: 1, From: 2, Term: 3, LogTerm: 4, Index: 5, Commit: 6, Vote: 7, RejectHint: 8,
			Reject: kind == raftdata.MsgAppResp, Context: []byte{9}}
		switch kind {
		case raftdata.MsgApp:
			m.Entries = appendMessage(group(1), 5, 100, 0).Raft.Entries
		case raftdata.MsgSnap:
			m.Snapshot = &raftdata.Snapshot{Data: []byte{1}, Metadata: raftdata.SnapshotMetadata{Index: 2, Term: 3, ConfState: journal.ConfState{
				Voters: []uint64{4}, Learners: []uint64{5}, VotersOutgoing: []uint64{6}, LearnersNext: []uint64{7}, AutoLeave: true,
			}}}
		}
		body, err := appendRaft(nil, group(1), &m)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&got, "%v %x\n", kind, body)
	}
	want, err := os.ReadFile("testdata/level1/frames.txt")
	if err != nil || got.String() != string(want) {
		t.Errorf("the peer protocol has changed, which needs a new feature level (docs/contributing/format-changes.md): %v\n%s", err, &got)
	}
}
