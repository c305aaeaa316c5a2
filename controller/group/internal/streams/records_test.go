package streams

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
)

// revokingGroup returns a group whose log has every record type.
func revokingGroup(t failer) *harness {
	h, a := newHarness(t), &thread{id: "a", process: "p", instance: kmsg.StringPtr("i")}
	h.settings.StandbyReplicas = 1
	h.heartbeat(a)
	h.heartbeat(&thread{id: "b", process: "q"})
	h.heartbeat(a)
	return h
}

func TestRecordFormats(t *testing.T) {
	datadriven.RunTest(t, "testdata/level3/records.txt", func(t *testing.T, _ *datadriven.TestData) string {
		var out strings.Builder
		for _, e := range revokingGroup(t).log.Entries {
			fmt.Fprintf(&out, "%x %x\n", e.Record.Key, e.Record.Value)
		}
		return out.String()
	})
}

// FuzzRecord checks that a group can be described and completely deleted after any record that replay accepts.
func FuzzRecord(f *testing.F) {
	for _, e := range revokingGroup(f).log.Entries {
		f.Add(e.Record.Key, e.Record.Value)
	}
	f.Fuzz(func(t *testing.T, rawKey, value []byte) {
		key, err := shard.DecodeKey(rawKey)
		if err != nil || key.Owner() != shard.Streams || value == nil || newHarness(t).p.Apply(key, value) != nil {
			return
		}
		h := revokingGroup(t)
		h.p.env.Write(key, value)
		h.failover(len(h.log.Entries))
		if _, err := h.p.Describe(key.Group); err != nil {
			t.Fatal(err)
		}
		h.p.Group(key.Group).Delete()
		if h.failover(len(h.log.Entries)); h.p.Group(key.Group) != nil {
			t.Fatal("the group exists after its deletion")
		}
	})
}
