package group

import (
	"encoding/hex"
	"reflect"
	"strconv"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/raftdata"
)

var jointSnapshot = raftdata.Snapshot{Data: []byte{1}, Metadata: raftdata.SnapshotMetadata{
	Index: 300, Term: 3, ConfState: journal.ConfState{
		Voters: []uint64{4, 200}, Learners: []uint64{5}, VotersOutgoing: []uint64{6}, LearnersNext: []uint64{7}, AutoLeave: true,
	},
}}

func TestMessageConversion(t *testing.T) {
	m := raftdata.Message{
		Type: raftdata.MsgApp, Reject: true, To: 1, From: 2, Term: 3, LogTerm: 4, Index: 5, Commit: 6, Vote: 7, RejectHint: 8,
		Entries: []raftdata.Entry{{Term: 9, Index: 10, Type: raftdata.EntryConfChangeV2, Data: []byte{11}}, {}},
		Context: []byte{12}, Snapshot: &jointSnapshot,
	}
	want := m
	converted := fromMessage(&m)
	m.Term++ // The converted message must not follow.
	if got := toMessage(converted); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}

	// A field that a later version of Raft adds would be lost.
	if fields := converted.ProtoReflect().Descriptor().Fields().Len(); fields != reflect.TypeFor[raftdata.Message]().NumField()+1 {
		t.Errorf("Raft's message has %d fields; raftdata.Message must have all but Responses", fields)
	}
}

func TestMessageTypesAreRafts(t *testing.T) {
	named := 0
	for number, name := range pb.MessageType_name {
		got := raftdata.MessageType(number).String()
		if got == name {
			named++
		} else if got != strconv.Itoa(int(number)) {
			t.Errorf("message type %d is %s, but Raft's is %s", number, got, name)
		}
	}
	if named != 13 {
		t.Errorf("%d message types have Raft's name, want 13", named)
	}
}

// TestSnapshotHeaders compares with the encodings of release 0.13, which include fields that are zero.
func TestSnapshotHeaders(t *testing.T) {
	for want, snap := range map[string]raftdata.Snapshot{
		"12080a02280010001800":                               {},
		"0a010112140a0d080408c801100518062007280110ac021803": jointSnapshot,
	} {
		encoded, err := MarshalSnapshot(snap)
		if err != nil || hex.EncodeToString(encoded) != want {
			t.Errorf("encoded %x, %v; want %s", encoded, err, want)
		}
		if got, err := ParseSnapshot(encoded); err != nil || !reflect.DeepEqual(got, snap) {
			t.Errorf("parsed %+v, %v; want %+v", got, err, snap)
		}
	}
}

func TestParseConfChange(t *testing.T) {
	want := raftdata.ConfChangeV2{Changes: []raftdata.ConfChangeSingle{{Type: raftdata.ConfChangeAddLearnerNode, NodeID: 4}}}
	for kind, change := range map[raftdata.EntryType]proto.Message{
		raftdata.EntryConfChange:   &pb.ConfChange{Type: pb.ConfChangeAddLearnerNode.Enum(), NodeId: new(uint64(4))},
		raftdata.EntryConfChangeV2: fromConfChange(want),
	} {
		data, err := proto.Marshal(change)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := parseConfChange(raftdata.Entry{Type: kind, Data: data}); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("entry of type %d: %+v, %v; want %+v", kind, got, err, want)
		}
		if _, err := parseConfChange(raftdata.Entry{Type: kind, Data: data[:len(data)-1]}); err == nil {
			t.Errorf("a truncated entry of type %d was accepted", kind)
		}
	}
}
