package store

import (
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// TestOnlyTheShiftedReplicaGoesOffline sends batches that do not continue a log of three records. A leader whose journal
// has lost entries must not take its followers offline.
func TestOnlyTheShiftedReplicaGoesOffline(t *testing.T) {
	for offset, want := range map[kafkaproto.Offset]bool{2: true, 4: false} {
		s, l := replicaOf(t, vfs.Memory(), clock.NewManual(testStart), Config{})
		appendEntries(t, l, entriesFrom(l, 1, 1, 0, 3))
		_, err := l.AppendEntries(entriesFrom(l, 5, 2, offset, 1))
		if err == nil || l.EndOffset() != 3 || kafkaproto.IsCorrupt(l.Offline()) != want {
			t.Errorf("batch at %d: error %v, log end %d, offline: %v", offset, err, l.EndOffset(), l.Offline())
		}
		closeStore(t, s)
	}
}
