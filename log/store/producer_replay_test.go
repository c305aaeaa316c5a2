package store

import (
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/vfs"
)

// A backfill writes old timestamps, so they prove nothing about a producer.
func TestCrashBeforeFirstCheckpointKeepsAllProducers(t *testing.T) {
	r := newTierRig(t, 1, false, Config{})
	r.cfg.SegmentBytes = 1 << 30
	r.l.SetConfig(r.cfg)
	for id := range kafkaproto.ProducerID(2*replayKeeps + 1) {
		appendTo(t, r.l, produced(id, 0, false, "v")) // dated 1970
	}
	commitAll(t, r.l)

	for _, kind := range []vfs.CrashKind{vfs.KillCrash, vfs.PowerCrash} {
		r.restart(kind)
		if a := appendTo(t, r.l, produced(0, 0, false, "v")); !a.Duplicate || a.BaseOffset != 0 {
			t.Fatalf("the retry of offset 0: %+v", a)
		}
	}
}
