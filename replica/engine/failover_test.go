package engine

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/transport"
)

// pairRig is a partition on brokers 1 and 2. The test plays the controller, so it decides when each request completes.
type pairRig struct {
	*fabric
	spec     Spec
	requests chan EligibleChange
}

func onPair(t *testing.T, test func(*testing.T, *pairRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &pairRig{fabric: newFabric(t, 3), requests: make(chan EligibleChange, 10), spec: Spec{
			Replicas: on(1, 2), First: []uint64{10, 20}, Failover: Failover{Version: 1, Enabled: true, Eligible: []uint64{10, 20}},
		}}
		defer r.close()
		for _, b := range r.brokers {
			b.engine.onEligible = func(c EligibleChange) { r.requests <- c }
		}
		r.allUp()
		r.open(r.spec)
		mustCommit(t, r.leader(), "on both")
		time.Sleep(time.Minute) // the group becomes quiescent
		test(t, r)
	})
}

// commit applies the next request, which must name these replicas, and withholds the response.
func (r *pairRig) commit(eligible ...uint64) EligibleChange {
	r.t.Helper()
	select {
	case c := <-r.requests:
		if !slices.Equal(c.Eligible, eligible) || c.Version != r.spec.Failover.Version {
			r.t.Fatalf("got %+v, want replicas %v at version %d", c, eligible, r.spec.Failover.Version)
		}
		r.spec.Failover = Failover{Version: c.Version + 1, Enabled: true, Eligible: c.Eligible, Barrier: c.Barrier}
		r.open(r.spec)
		return c
	case <-time.After(10 * time.Second):
		r.t.Fatalf("no request for replicas %v", eligible)
		return EligibleChange{}
	}
}

// fail cuts a broker off and notifies the other one.
func (r *pairRig) fail(n kafkaproto.NodeID) {
	r.isolate(n, true)
	r.brokers[2-n].engine.BrokerDown(n)
}

func (r *pairRig) heal(n kafkaproto.NodeID) {
	r.isolate(n, false)
	r.allUp()
}

func (r *pairRig) neverLeads(n kafkaproto.NodeID) {
	r.t.Helper()
	time.Sleep(time.Minute)
	if r.at(n).Leadership().Leading {
		r.t.Fatalf("broker %d leads without its peer", n)
	}
}

func (f *fabric) dropWhen(drops func(to kafkaproto.NodeID, m *transport.Message) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.drops = drops
}

func TestFailoverAndReturn(t *testing.T) {
	onPair(t, func(t *testing.T, r *pairRig) {
		r.fail(1)
		claim := r.commit(20)
		r.neverLeads(2) // the metadata alone is not a grant
		claim.Done(true)
		p := r.leader(1)
		mustCommit(t, p, "on one")
		if w, _ := p.Without(2); !w.Stops || w.Always {
			t.Errorf("restarting the sole voter: %+v", w)
		}
		p.SetMinInSync(2)
		if _, err := p.Append(oneRecord("x"), AppendOptions{All: true}); !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("min.insync.replicas=2 with one voter: %v", err)
		}
		p.SetMinInSync(1)
		r.heal(1)
		r.same(2, 1)
		time.Sleep(2 * time.Second)
		if w, _ := p.Without(2); !w.Stops {
			t.Error("a restart is allowed before the other replica is eligible")
		}
		r.commit(20, 10).Done(true)
		time.Sleep(time.Second)
		if w, ok := p.Without(2); !ok || w != (Without{}) {
			t.Errorf("with both replicas eligible: %+v", w)
		}
	})
}

func TestReturningReplicaRejectsNoWrite(t *testing.T) {
	onPair(t, func(t *testing.T, r *pairRig) {
		r.fail(1)
		r.commit(20).Done(true)
		p := r.leader(1)
		mustCommit(t, p, "on one")

		r.heal(1)
		for range 300 {
			if _, err := p.Append(oneRecord("x"), AppendOptions{All: true, NowMs: testNow}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(tickEvery / 10)
		}
		if inSync := p.Leadership().InSync; len(inSync) != 2 {
			t.Errorf("only %v are in sync", inSync)
		}
	})
}

func TestBarrierVoidsDelayedGrant(t *testing.T) {
	onPair(t, func(_ *testing.T, r *pairRig) {
		r.fail(1)
		claim := r.commit(20)
		r.heal(1)
		r.commit(10, 20).Done(true)
		r.fail(1)
		claim.Done(true)
		r.neverLeads(2)
	})
}

// The leader removes its follower, which never learns that the change has committed.
func TestNoClaimWithUnappliedVoterChange(t *testing.T) {
	onPair(t, func(t *testing.T, r *pairRig) {
		last, _ := r.at(1).log.RaftStorage().LastIndex()
		r.dropWhen(func(to kafkaproto.NodeID, m *transport.Message) bool { return to == 2 && m.Raft.Commit > last })
		r.spec.Removing = on(2)
		r.open(r.spec)
		wantPlaced(t, r.fabric, 1, on(1))
		mustCommit(t, r.at(1), "on one")
		r.fail(1)
		if r.neverLeads(2); len(r.requests) > 0 {
			t.Errorf("unexpected request %+v", <-r.requests)
		}
	})
}

// The follower is removed and added again, while the metadata lists it as eligible throughout.
func TestNoClaimWithOutdatedBarrier(t *testing.T) {
	onPair(t, func(t *testing.T, r *pairRig) {
		for _, removing := range [][]Replica{on(2), nil} {
			r.spec.Removing = removing
			r.open(r.spec)
			time.Sleep(5 * time.Second)
		}
		if report := <-r.requests; len(report.Eligible) != 2 {
			t.Fatalf("got %+v, want the report of a new barrier", report)
		}
		r.fail(1)
		if r.neverLeads(2); len(r.requests) > 0 {
			t.Errorf("unexpected request %+v", <-r.requests)
		}
	})
}

func TestFailoverWhileReassignmentCopies(t *testing.T) {
	onPair(t, func(t *testing.T, r *pairRig) {
		r.isolate(3, true)
		r.spec.Replicas, r.spec.Adding, r.spec.Removing = on(2, 3, 1), on(3), on(1)
		r.open(r.spec)
		time.Sleep(5 * time.Second)
		for len(r.requests) > 0 { // the old barrier must suffice
			<-r.requests
		}
		r.fail(1)
		r.commit(20).Done(true)
		mustCommit(t, r.leader(1), "on one")
		r.isolate(3, false)
		wantPlaced(t, r.fabric, 2, on(2, 3))
		r.commit(20, 30)
	})
}

func TestFailoverFromStalledFollower(t *testing.T) {
	onPair(t, func(t *testing.T, r *pairRig) {
		r.dropWhen(func(_ kafkaproto.NodeID, m *transport.Message) bool { return m.Raft.Type == raftdata.MsgAppResp })
		_, fate := appendOne(t, r.at(1), "waits")
		r.commit(10).Done(true)
		if err := fateOf(fate); err != nil {
			t.Error(err)
		}
	})
}
