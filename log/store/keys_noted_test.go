package store

import (
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/vfs"
)

// TestNotedKeysCutOff: the keyer has the hashes of a batch that is not committed yet. It is cut off, and another one
// of the same size comes in its place: that one is found by the index, and the first is not.
func TestNotedKeysCutOff(t *testing.T) {
	cfg := Config{SegmentBytes: 1 << 20, Keys: []keyindex.Field{keyindex.Key}}
	s, l := replicaOf(t, vfs.Memory(), clock.NewManual(testStart), cfg)
	defer closeStore(t, s)
	write := func(index, term uint64, at kafkaproto.Offset, keys ...string) {
		ents := entriesFrom(l, index, term, at, len(keys))
		for i, key := range keys {
			b := batch.NewBuilder(batch.BuilderOptions{})
			b.Add(batch.Record{Timestamp: 1, Key: []byte(key)})
			e := &ents[i+1]
			old := e.Batch
			e.Batch = must(b.Build())
			e.Batch.SetBaseOffset(old.BaseOffset())
			e.Batch.SetLeaderEpoch(old.LeaderEpoch())
		}
		appendEntries(t, l, ents)
	}
	write(1, 1, 0, "kept", "cut")
	l.CommitEntries(2, 1)
	s.Step()
	write(3, 2, 1, "new")
	l.CommitEntries(4, 2)
	s.Step()
	for key, want := range map[string][]kafkaproto.Offset{"kept": {0}, "cut": nil, "new": {1}} {
		f, err := l.FindRecords(2, lookup.Question{Field: keyindex.Key, Value: []byte(key), Limit: 9, MaxBytes: 1 << 20})
		var got []kafkaproto.Offset
		for _, r := range f.Records {
			got = append(got, r.ID.Offset)
		}
		if err != nil || len(f.Scanned) > 0 || !slices.Equal(got, want) {
			t.Errorf("%s is at %v, want %v; scanned %v, %v", key, got, want, f.Scanned, err)
		}
	}
}
