package raftproto

import (
	"encoding/hex"
	"math"
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/sluicelog/sluice/log/raftdata"
)

func TestEntries(t *testing.T) {
	entries := []raftdata.Entry{
		{},
		{Term: 127, Index: 128, Data: []byte{}},
		{Term: 1, Index: 2, Type: raftdata.EntryConfChange, Data: make([]byte, 127)},
		{Term: math.MaxInt32, Index: math.MaxUint64, Type: raftdata.EntryConfChangeV2, Data: make([]byte, 128)},
	}
	for n := 1; n <= len(entries); n++ {
		converted := FromEntries(entries[:n])
		if got := ToEntries(converted); !reflect.DeepEqual(got, entries[:n]) {
			t.Errorf("got %+v, want %+v", got, entries[:n])
		}
		if got, want := EntrySize(&entries[n-1]), proto.Size(converted[n-1]); got != want {
			t.Errorf("entry %d has size %d, but Raft counts %d", n-1, got, want)
		}
		if allocations := testing.AllocsPerRun(10, func() { converted = FromEntries(entries[:n]) }); allocations > 2 {
			t.Errorf("%.0f allocations for %d entries", allocations, n)
		}
	}
}

func TestZeroFieldsAreEncoded(t *testing.T) {
	encoded, err := proto.Marshal(FromEntries(make([]raftdata.Entry, 1))[0])
	if want := "080010001800"; err != nil || hex.EncodeToString(encoded) != want {
		t.Errorf("an empty entry is %x, %v; want %s", encoded, err, want)
	}
}
