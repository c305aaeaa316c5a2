package engine

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestConfirmDuringJointChange requests confirmations at every moment of a change that removes two learners, as after an
// unclean recovery. The only voter has no reachable peer, so no heartbeat response can complete a request.
func TestConfirmDuringJointChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.openManaged(1)
		p := f.place(append(on(1), learning(2, 3)...))

		f.isolate(2, true)
		f.isolate(3, true)
		defer f.slowSyncs(20*time.Millisecond, 1)()
		p.Place(p.LeaderEpoch(), on(1))

		var results []chan error
		sawJoint := false
		for range 200 {
			synctest.Wait()
			members := p.Members()
			if len(members.Learners) == 0 && !members.Joint {
				break // A request after the change would also complete the earlier ones.
			}
			sawJoint = sawJoint || members.Joint

			result := make(chan error, 1)
			results = append(results, result)
			p.Confirm(p.LeaderEpoch(), func(err error) { result <- err })
			time.Sleep(2 * time.Millisecond)
		}

		if !sawJoint {
			t.Fatal("no request met the joint configuration")
		}
		for i, result := range results {
			if err := fateOf(result); err != nil {
				t.Fatalf("request %d of %d: %v", i+1, len(results), err)
			}
		}
	})
}

// TestConfirmDuringFailover has a request open while the leader of two replicas becomes the only voter.
func TestConfirmDuringFailover(t *testing.T) {
	onPair(t, func(t *testing.T, r *pairRig) {
		p := r.at(1)
		r.fail(2)

		result := make(chan error, 1)
		p.Confirm(p.LeaderEpoch(), func(err error) { result <- err })
		r.commit(10).Done(true)

		if err := fateOf(result); err != nil {
			t.Error(err)
		}
	})
}
