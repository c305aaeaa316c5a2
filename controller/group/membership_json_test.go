package group

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
)

// eachPinnedRecord visits the pinned records of consumer, share and streams groups that are not tombstones.
func eachPinnedRecord(t testing.TB, visit func(recordType int16, key, value []byte)) {
	for _, name := range []string{membershipGolden, "internal/streams/testdata/level3/records.txt"} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			var key, value []byte
			if _, err := fmt.Sscanf(line, "%x %x", &key, &value); err != nil {
				continue
			}
			if k, err := shard.DecodeKey(key); err == nil && k.Owner() != shard.Classic {
				visit(k.RecordType, key, value)
			}
		}
	}
}

func TestMembershipJSON(t *testing.T) {
	const golden = "testdata/membership_json.golden"
	var got strings.Builder
	types := map[int16]bool{}
	eachPinnedRecord(t, func(recordType int16, key, value []byte) {
		text, err := MembershipJSON(key, value)
		if err != nil {
			t.Errorf("type %d: %v", recordType, err)
		}
		if _, err := MembershipJSON(key, value[:len(value)-1]); err == nil {
			t.Errorf("type %d: a truncated value is decoded", recordType)
		}
		types[recordType] = true
		fmt.Fprintf(&got, "%d %s\n", recordType, text)
	})
	if len(types) != 17 {
		t.Errorf("the records cover only the types %v", types)
	}
	if *rewrite {
		if err := os.WriteFile(golden, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(golden); err != nil || got.String() != string(want) {
		t.Errorf("the values differ from %s (%v):\n%s", golden, err, &got)
	}
}

func FuzzMembershipJSON(f *testing.F) {
	eachPinnedRecord(f, func(_ int16, key, value []byte) { f.Add(key, value) })
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if text, err := MembershipJSON(key, value); err == nil && !json.Valid(text) {
			t.Errorf("not JSON: %q", text)
		}
	})
}
