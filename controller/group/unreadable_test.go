package group

import (
	"testing"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/classic"
	"github.com/sluicelog/sluice/controller/group/internal/offsets"
)

func TestForeignKeys(t *testing.T) {
	for key, foreign := range map[string]bool{
		"": true, "junk": true, "\x00\x01truncated": true,
		"\x00\x03\x00\x01g": false, "\x00\x17\x00\x01g": false, // Kafka's consumer and streams groups
		"\x00\x02\x00\x01g": false, "\x00\x18\x00\x01g": false,
	} {
		if got := NewMachine(DefaultConfig()).ForeignKey([]byte(key)); got != foreign {
			t.Errorf("ForeignKey(%q) = %v", key, got)
		}
	}
}

// FuzzCheckRecord verifies that a shard loads and runs with any record that a client may produce.
func FuzzCheckRecord(f *testing.F) {
	for _, leader := range []string{"m", "absent"} {
		f.Add(appendGroupKey(nil, "g"), classic.AppendValue(nil, &classic.GroupValue{Leader: leader, Members: []classic.MemberValue{{ID: "m"}, {ID: "n"}}}))
	}
	f.Add(offsets.AppendKey(nil, offsets.Key{Group: "g", Topic: "t"}), offsets.AppendValue(nil, &offsets.Value{}))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		m, r := NewMachine(DefaultConfig()), &coord.Record{Key: key, Value: value}
		if CheckRecord(r) != nil {
			return
		}
		if err := m.Apply(r); err != nil && value != nil && !m.ForeignKey(key) {
			t.Fatal(err)
		}
		m.Loaded(coord.Now{})
		m.Tick(coord.Now{Wall: 1 << 40, Steady: 1 << 40}, &coord.Effects[any]{})
	})
}
