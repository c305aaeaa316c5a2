package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/transport"
)

// TestCommitGoesWithHeartbeat checks that a batch costs one append for each follower, whichever tick it precedes.
func TestCommitGoesWithHeartbeat(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		time.Sleep(3*time.Second + tickEvery/2) // until the election is long past
		appends := 0
		f.mu.Lock()
		f.drops = func(_ kafkaproto.NodeID, m *transport.Message) bool {
			if m.Raft.Type == raftdata.MsgApp {
				appends++
			}
			return false
		}
		f.mu.Unlock()
		const batches = 6
		for range batches {
			mustCommit(t, p, "value")
			time.Sleep(3 * tickEvery)
			synctest.Wait()
			if a, b := f.at(2).HighWatermark(), f.at(3).HighWatermark(); a != p.LogEnd() || b != p.LogEnd() {
				t.Errorf("the followers' high watermarks are %d and %d, want %d", a, b, p.LogEnd())
			}
			time.Sleep(tickEvery)
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		if appends != 2*batches {
			t.Errorf("%d appends for %d batches", appends, batches)
		}
	})
}

// TestLeaderOwesCommitBeforeQuiescence covers a commit by the leader's slow sync, long after the last message.
func TestLeaderOwesCommitBeforeQuiescence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 2)
		defer f.close()
		f.allUp()
		f.open(Spec{Replicas: on(1, 2)})
		p := f.leader()
		r := p.rep.Load()
		for phase := range 3 {
			for range 25 + phase { // quiescent groups do not count the ticks since their election
				f.brokers[0].engine.Wake(p.ID())
				time.Sleep(tickEvery)
			}
			mustCommit(t, p, "value")
			synctest.Wait()
			r.mu.Lock()
			for range quietAfter {
				r.quiescence.tick()
			}
			r.mu.Unlock()
			time.Sleep(5 * tickEvery)
			synctest.Wait()
			if hw, active := f.at(2).HighWatermark(), f.brokers[0].engine.Active(); hw != p.LogEnd() || active != 0 {
				t.Errorf("the follower's high watermark is %d of %d, and the leader has %d active groups", hw, p.LogEnd(), active)
			}
		}
	})
}
