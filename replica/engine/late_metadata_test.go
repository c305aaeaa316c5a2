package engine

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// TestMembershipChangeBeforeMetadata has a follower apply a membership change before its metadata names the new voter's
// broker. When that follower becomes the leader, it must count the new voter as in sync.
func TestMembershipChangeBeforeMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 4)
		defer f.close()
		f.open(Spec{Replicas: on(1, 2, 3)})
		f.leader()
		spec := Spec{ID: partitionID(1), TP: partitionName(1), Replicas: on(1, 2, 3, 4), Adding: on(4)}
		spec.Config.Strict, spec.Config.Delete = true, true
		for _, node := range []int{1, 3, 4} {
			if err := f.brokers[node-1].engine.Open(spec); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Second)
		f.allUp()
		f.open(Spec{Replicas: on(2, 1, 3, 4), MinInSync: 4})
		leader := f.leader(1, 3, 4)
		if got, want := leader.Leadership().InSync, []kafkaproto.NodeID{2, 1, 3, 4}; !slices.Equal(got, want) {
			t.Fatalf("in-sync replicas are %v, want %v", got, want)
		}
		wantTold(t, "acks=all", appendAll(t, leader, "record"), nil)
	})
}
