package engine

import (
	"slices"
	"testing"
	"testing/synctest"
)

// TestEmptyReplicaStartsWithFirstVoters opens empty replicas after a reassignment has finished in the metadata. If they
// took the current assignment as their voters, they could elect a leader without the replica that has the records.
func TestEmptyReplicaStartsWithFirstVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.allUp()
		f.isolate(1, true)
		first := []uint64{10}
		f.open(Spec{Replicas: on(1, 2, 3), First: first})
		if got := f.at(2).Members().Voters; !slices.Equal(got, first) {
			t.Errorf("an empty replica starts with the voters %v, want %v", got, first)
		}
	})
}
