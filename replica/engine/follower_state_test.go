package engine

import (
	"slices"
	"testing"
	"testing/synctest"
)

// remembers reports whether a partition has state for a replica, and whether it has published that replica as unfit.
func remembers(p *Partition, replica uint64) (state, unfit bool) {
	r := p.rep.Load()
	r.mu.Lock()
	defer r.mu.Unlock()

	_, state = r.followers.search(replica)
	published := r.departure.unfit.Load()
	return state, published != nil && slices.Contains(*published, replica)
}

func wantForgotten(t *testing.T, p *Partition, replica uint64) {
	t.Helper()
	if state, unfit := remembers(p, replica); state || unfit {
		t.Errorf("replica %d has left, but has state: %t, and is unfit: %t", replica, state, unfit)
	}
}

// TestReplicaStaysUnfitWhileRaftCountsIt replaces an unfit voter in the metadata while Raft cannot commit the change.
func TestReplicaStaysUnfitWhileRaftCountsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.allUp()
		spec := Spec{Replicas: on(1, 2, 3), First: []uint64{10, 20, 30}}
		f.open(spec)
		p := f.leader()
		mustCommit(t, p, "value")

		f.isolate(2, true)
		f.isolate(3, true)
		synctest.Wait() // A response that is still on its way would clear the mark.
		p.Unfit(30)
		synctest.Wait()
		spec.Replicas = append(on(1, 2), Replica{ID: 40, Node: 3})
		spec.Adding = spec.Replicas[2:]
		f.open(spec)

		if state, unfit := remembers(p, 30); !state || !unfit {
			t.Errorf("voter 30 has state: %t, and is unfit: %t", state, unfit)
		}
	})
}

func TestReplicaOnTheDetourIsForgotten(t *testing.T) {
	withDetour(t, func(l *slowLink, p *Partition) {
		staying := on(1, 2)
		l.f.open(Spec{Replicas: on(1, 2, 3), Removing: on(3), Detour: true})
		wantPlacedSomewhere(l.f.t, l.f, staying)
		l.f.open(Spec{Replicas: staying, Detour: true})
		wantForgotten(l.f.t, p, 30)

		l.f.open(Spec{Replicas: staying}) // This recalls the appends of the remaining follower.
		mustCommit(l.f.t, p, "direct")
	})
}
