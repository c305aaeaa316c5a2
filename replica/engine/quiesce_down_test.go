package engine

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// fabricLagMax is the fabric's replica.lag.time.max.ms.
const fabricLagMax = 10 * time.Second

// lose cuts a broker off, and reports that to the others.
func (f *fabric) lose(n kafkaproto.NodeID) {
	f.isolate(n, true)
	for _, b := range f.brokers {
		if b.node != n {
			b.engine.BrokerDown(n)
		}
	}
}

// leaderRests reports whether broker 1 is quiescent after a time in which the transport reports each heartbeat to some
// brokers as lost.
func (f *fabric) leaderRests(after time.Duration, lost ...kafkaproto.NodeID) bool {
	e := f.brokers[0].engine
	for range after / tickEvery {
		time.Sleep(tickEvery)
		for _, n := range lost {
			e.Unreachable(n, partitionID(1))
		}
	}

	synctest.Wait()
	return e.Active() == 0
}

func TestQuiescentWithoutDeadFollower(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		writeUntilCalm(t, f, p)
		f.lose(3)
		f.brokers[0].engine.Wake(p.id)
		if !f.leaderRests(2*time.Second, 3) {
			t.Error("the leader waits for a dead follower that lacks nothing")
		}

		mustCommit(t, p, "missed")
		if f.leaderRests(fabricLagMax-time.Second, 3) || len(p.Leadership().InSync) != 3 {
			t.Errorf("the leader has not waited for the follower to leave the ISR %v", p.Leadership().InSync)
		}
		if !f.leaderRests(2*time.Second, 3) || slices.Contains(p.Leadership().InSync, 3) {
			t.Errorf("the leader still waits for the follower, with the ISR %v", p.Leadership().InSync)
		}

		mustCommit(t, p, "missed too")
		if !f.leaderRests(4*tickEvery, 3) {
			t.Error("a write costs more ticks than with all brokers up")
		}

		time.Sleep(time.Hour)
		if lag := p.Followers()[1]; lag.Records != 2 || lag.Behind < time.Hour+fabricLagMax {
			t.Errorf("after an hour, the follower's lag is %+v", lag)
		}
	})
}

func TestQuiescentAfterFollowerDiesInItsBacklog(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.allUp()
		f.isolate(3, true)
		for range 40 {
			mustCommit(t, p, strings.Repeat("x", 200<<10))
		}
		time.Sleep(2 * time.Second)

		defer f.slowSyncs(time.Second, 3)()
		f.isolate(3, false)
		time.Sleep(time.Second)
		if got := f.at(3).LogEnd(); got == 0 || got == p.LogEnd() {
			t.Fatalf("the follower is at %d of %d, and so not within its backlog", got, p.LogEnd())
		}

		f.lose(3)
		if !f.leaderRests(fabricLagMax+2*time.Second, 3) {
			t.Error("the leader keeps the backlog of a dead follower")
		}
	})
}

func TestQuiescenceNeedsMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 5)
		defer f.close()
		f.open(Spec{Replicas: on(1, 2, 3, 4, 5)})
		p := f.leader()
		writeUntilCalm(t, f, p)

		f.lose(4)
		f.lose(5)
		mustCommit(t, p, "missed")
		if !f.leaderRests(fabricLagMax+2*time.Second, 4, 5) || !p.Leadership().Ready {
			t.Errorf("three of five replicas are not quiescent under their leader: %+v", p.Leadership())
		}

		f.lose(3)
		f.brokers[0].engine.Wake(p.id)
		if f.leaderRests(3*time.Second, 3, 4, 5) || p.Leadership().Leading {
			t.Errorf("with two of five replicas, the leader is quiescent or has not stepped down: %+v", p.Leadership())
		}
	})
}

func TestReassignmentWaitsForDeadLearner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 4)
		defer f.close()
		f.open(Spec{Replicas: on(1, 2, 3)})
		writeUntilCalm(t, f, f.leader())

		f.lose(4)
		f.open(Spec{Replicas: on(1, 2, 4, 3), Adding: on(4), Removing: on(3), First: []uint64{10, 20, 30}})
		if f.leaderRests(2*fabricLagMax, 4) {
			t.Error("the leader is quiescent, although the return of a learner would not wake it")
		}

		f.isolate(4, false)
		f.allUp()
		wantPlaced(t, f, 1, on(1, 2, 4))
	})
}
