package engine

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestSlowFollowersStayInSync appends faster than the followers sync. They never have the whole log, but keep up.
func TestSlowFollowersStayInSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.allUp()
		f.open(Spec{Replicas: on(1, 2, 3)})
		leader := f.leader()
		mustCommit(t, leader, "one")
		f.same(1, 2, 3)
		defer f.slowSyncs(time.Second, 2, 3)()
		write := func(wantInSync int) {
			t.Helper()
			for range 150 { // longer than the fabric's LagMax
				appendOne(t, leader, "more")
				time.Sleep(tickEvery)
			}
			if got := leader.Leadership().InSync; len(got) != wantInSync {
				t.Fatalf("the ISR is %v, want %d replicas", got, wantInSync)
			}
		}
		write(3)
		f.isolate(3, true)
		write(2)
		f.isolate(3, false)
		write(3)
	})
}
