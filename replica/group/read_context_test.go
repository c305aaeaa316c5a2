package group

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/transport"
)

func readNumber(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }

// oldContext is the context of the first read of a leader of release 0.13.
var oldContext = binary.BigEndian.AppendUint64(nil, 1)

// echo delivers a heartbeat response from both followers, and returns the number of rejections and of confirmed reads.
func (w *world) echo(leader *member, term uint64, context []byte) (rejected, confirmed int) {
	for _, m := range w.members {
		if m == leader {
			continue
		}
		response := raftdata.Message{Type: raftdata.MsgHeartbeatResp, From: m.id, To: leader.id, Term: term, Context: context}
		if leader.group.Step(&transport.Message{Raft: response}) != nil {
			rejected++
		}
	}
	return rejected, len(leader.group.Flush().Reads)
}

func TestLeaderRejectsUnsentReadContexts(t *testing.T) {
	w, leader, _ := laggingWorld(t)
	term := leader.group.Role().Term
	if rejected, _ := w.echo(leader, term, readNumber(1)); rejected != 2 {
		t.Errorf("%d of 2 responses were rejected before the first read", rejected)
	}

	leader.group.ReadIndex([]byte("read"))
	leader.group.Flush()
	for name, context := range map[string][]byte{
		"short": {1}, "long": append(readNumber(1), 0), "next": readNumber(2), "release 0.13": oldContext,
	} {
		for _, term := range []uint64{0, term} {
			if rejected, confirmed := w.echo(leader, term, context); rejected != 2 || confirmed != 0 {
				t.Errorf("%s context in term %d: %d responses rejected and %d reads confirmed", name, term, rejected, confirmed)
			}
		}
		if rejected, confirmed := w.echo(leader, term-1, context); rejected != 0 || confirmed != 0 {
			t.Errorf("%s context of an earlier term: %d responses rejected and %d reads confirmed", name, rejected, confirmed)
		}
	}

	for _, want := range []int{1, 0} { // A duplicate is valid, and confirms nothing.
		if rejected, confirmed := w.echo(leader, term, readNumber(1)); rejected != 0 || confirmed != want {
			t.Errorf("%d responses rejected and %d reads confirmed, want 0 and %d", rejected, confirmed, want)
		}
	}
}

func TestReadNumbersRestartInEachTerm(t *testing.T) {
	w, leader, _ := laggingWorld(t)
	leader.group.ReadIndex([]byte("read"))
	w.run(leader)

	first := leader.group.Role().Term
	other := w.member(2)
	leader.group.TransferLeader(other.id)
	w.run(other)
	other.group.TransferLeader(leader.id)
	w.run(leader)

	role := leader.group.Role()
	if !role.Ready || role.Term == first {
		t.Fatalf("role %+v after two transfers from term %d", role, first)
	}
	if rejected, _ := w.echo(leader, role.Term, readNumber(1)); rejected != 2 {
		t.Errorf("%d of 2 responses with the number of an earlier term were rejected", rejected)
	}
}

func TestFollowerEchoesAnyReadContext(t *testing.T) {
	w, leader, _ := laggingWorld(t)
	follower := w.member(2)
	for _, context := range [][]byte{oldContext, readNumber(7), {1}} {
		heartbeat := raftdata.Message{
			Type: raftdata.MsgHeartbeat, From: leader.id, To: follower.id, Term: leader.group.Role().Term, Context: context,
		}
		w.must(follower.group.Step(&transport.Message{Raft: heartbeat}))
		if sent := follower.group.Flush().Messages; len(sent) != 1 || !bytes.Equal(sent[0].Message.Raft.Context, context) {
			t.Errorf("context %x got the responses %+v", context, sent)
		}
	}
}

func TestLeaderRejectsReadIndexWithoutContext(t *testing.T) {
	w, leader, _ := laggingWorld(t)
	request := raftdata.Message{Type: raftdata.MsgReadIndex, From: w.member(2).id, To: leader.id}
	if err := leader.group.Step(&transport.Message{Raft: request}); err == nil {
		t.Error("a request without a context was accepted")
	}

	request.Entries = []raftdata.Entry{{Data: []byte("read")}}
	w.must(leader.group.Step(&transport.Message{Raft: request}))
}
