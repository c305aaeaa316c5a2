package group

import (
	"testing"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/usage"
)

// TestPendingOffsetIsChargedUntilAborted compares the live shard with its replay.
func TestPendingOffsetIsChargedUntilAborted(t *testing.T) {
	for commit, want := range map[bool]int{true: 1, false: 0} {
		live, replayed, p := NewMachine(DefaultConfig()), NewMachine(DefaultConfig()), coord.Producer{ID: 7}
		var e coord.Effects[any]
		live.Step(coord.Now{}, 1, &commitInput{
			group: "g", generation: -1, retention: -1, producer: &p, partitions: []shard.CommitPartition{{Topic: "t"}},
			user: &usage.User{Name: "User:a", Limit: 1 << 20},
		}, &e)
		marker := coord.Marker{Producer: p, Commit: commit}
		live.Step(coord.Now{}, 2, &endTxnInput{marker: marker}, &e)
		live.Tick(coord.Now{Steady: sweepMs}, &e)
		if err := replayed.Apply(&e.Entries[0].Record); err != nil {
			t.Fatal(err)
		}
		replayed.ApplyMarker(marker)
		replayed.Loaded(coord.Now{})
		for _, m := range []*Machine{live, replayed} {
			if groups, offsets := m.env.Charges.Len(usage.Group), m.env.Charges.Len(usage.Offset); groups != want || offsets != want {
				t.Errorf("commit %t: %d groups and %d offsets are charged", commit, groups, offsets)
			}
		}
	}
}
