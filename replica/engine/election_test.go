package engine

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/transport"
)

// TestCampaignOfAnEarlierTerm: who is told late that a leader is dead does not put aside the one that stands
// in its place.
func TestCampaignOfAnEarlierTerm(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, _ *Partition) {
		f.same(1, 2, 3)
		first := f.at(1).LeaderEpoch()
		f.brokers[1].engine.BrokerDown(1)
		f.brokers[2].engine.BrokerDown(1)
		f.isolate(1, true)
		f.brokers[1].engine.Campaign(partitionID(1), first)
		second := f.leader(1)
		if second != f.at(2) {
			t.Fatal("who was told to campaign does not lead")
		}
		mustCommit(t, second, "two")
		f.same(2, 3)
		time.Sleep(3 * time.Second) // 1 finds out that it has no majority
		// Broker 1 must not hear from broker 2 again: it would keep that lease, because only broker 3 learns of the failure.
		f.isolate(2, true)
		f.isolate(1, false)
		f.brokers[2].engine.BrokerDown(2)
		f.brokers[2].engine.Campaign(partitionID(1), first)
		if synctest.Wait(); f.at(3).Leadership().Leading {
			t.Fatal("it leads by what it was told of a leader before the last")
		}
		f.brokers[2].engine.Campaign(partitionID(1), second.LeaderEpoch())
		began := time.Now()
		if q := f.leader(1, 2); time.Since(began) > 150*time.Millisecond {
			t.Errorf("%s leads after %s", q.tp, time.Since(began))
		}
	})
}

// TestElectionOnSlowDisks: a vote is given when it is on disk, however long that takes; the preferred leader
// waits for it.
func TestElectionOnSlowDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.allUp()
		for _, b := range f.brokers {
			b.fs.(*vfs.ErrFS).Hook(func(op vfs.Op, _ string) error {
				if op&(vfs.OpSync|vfs.OpSyncFS) != 0 {
					time.Sleep(350 * time.Millisecond)
				}
				return nil
			})
		}
		f.open(Spec{Replicas: on(1, 2, 3)})
		began := time.Now()
		epoch := f.leader().LeaderEpoch()
		if took := time.Since(began); took > 2*time.Second || epoch != 1 {
			t.Errorf("elected after %s, in epoch %d", took, epoch)
		}
	})
}

// TestSplitVote: two replicas that stand at once refuse each other their votes. They know that the third is dead, and
// do not wait for its answer.
func TestSplitVote(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, _ *Partition) {
		f.same(1, 2, 3)
		first := f.at(1).LeaderEpoch()
		f.isolate(1, true)
		f.delay.Store(int64(20 * time.Millisecond)) // both have voted for themselves before they hear of the other
		for _, b := range f.brokers[1:] {
			b.engine.BrokerUp(2)
			b.engine.BrokerUp(3)
			b.engine.BrokerDown(1)
			b.engine.Campaign(partitionID(1), first)
		}
		began := time.Now()
		if f.leader(1); time.Since(began) > 600*time.Millisecond {
			t.Errorf("elected after %s", time.Since(began))
		}
	})
}

// TestLateToHear: the only replica that has everything stands before the other has heard that their leader is dead, and
// is not answered; the other may not lead. It is not left to their election timeouts.
func TestLateToHear(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, _ *Partition) {
		f.same(1, 2, 3)
		first := f.at(1).LeaderEpoch()
		f.isolate(3, true)
		mustCommit(t, f.at(1), "two")
		f.same(1, 2)
		f.isolate(1, true)
		f.isolate(3, false)
		for _, b := range f.brokers[1:] {
			b.engine.BrokerUp(2)
			b.engine.BrokerUp(3)
			b.engine.BrokerDown(1)
			b.engine.Campaign(partitionID(1), first)
			time.Sleep(75 * time.Millisecond)
		}
		began := time.Now()
		if f.leader(1); time.Since(began) > 300*time.Millisecond {
			t.Errorf("elected after %s", time.Since(began))
		}
	})
}

// A replica's turn to campaign can come in the round in which it votes for another. Its campaign would depose the winner,
// and the partition would wait for an election timeout.
func TestCampaignInTheRoundOfAVote(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, _ *Partition) {
		f.same(1, 2, 3)
		first := f.at(1).LeaderEpoch()
		f.isolate(1, true)
		f.delay.Store(int64(10 * time.Millisecond))

		requests := make(chan transport.Message, 1)
		f.mu.Lock()
		f.drops = func(to kafkaproto.NodeID, m *transport.Message) bool {
			held := to == 3 && m.Raft.Type == raftdata.MsgVote && m.Raft.Term == uint64(first)+1
			if held {
				requests <- *m
			}
			return held
		}
		f.mu.Unlock()

		for _, b := range f.brokers[1:] {
			b.engine.BrokerUp(2)
			b.engine.BrokerUp(3)
			b.engine.BrokerDown(1)
		}
		f.brokers[1].engine.Campaign(partitionID(1), first)
		request := <-requests
		synctest.Wait()

		voter := f.at(3).rep.Load()
		voter.put(request)
		f.brokers[2].engine.Campaign(partitionID(1), first)
		time.Sleep(300 * time.Millisecond)

		if lead := f.at(2).Leadership(); !lead.Leading || lead.Epoch != first+1 {
			t.Errorf("the first candidate has %+v, want to lead in epoch %d", lead, first+1)
		}
	})
}

// A lagging replica's pre-vote can come in the round in which a voter first hears from the new leader. It must not prompt
// that voter to campaign, because the lagging replica knows no leader and would help to depose the new one.
func TestPreVoteInTheRoundOfANewLeader(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, _ *Partition) {
		f.same(1, 2, 3)
		first := f.at(1).LeaderEpoch()
		f.isolate(1, true)

		appends := make(chan transport.Message, 1)
		held := false
		f.mu.Lock()
		f.drops = func(to kafkaproto.NodeID, m *transport.Message) bool {
			if held || to != 3 || m.Raft.Type != raftdata.MsgApp || m.Raft.Term != uint64(first)+1 {
				return false
			}
			held = true
			appends <- *m
			return true
		}
		f.mu.Unlock()

		for _, b := range f.brokers[1:] {
			b.engine.BrokerDown(1)
		}
		f.brokers[1].engine.Campaign(partitionID(1), first)
		firstAppend := <-appends
		synctest.Wait()

		var campaigned atomic.Bool
		f.mu.Lock()
		f.drops = func(_ kafkaproto.NodeID, m *transport.Message) bool {
			if m.Raft.Type == raftdata.MsgPreVote && m.Raft.From == firstAppend.Raft.To {
				campaigned.Store(true)
			}
			return false
		}
		f.mu.Unlock()

		voter := f.at(3).rep.Load()
		preVote := raftdata.Message{Type: raftdata.MsgPreVote, From: on(1)[0].ID, To: voter.self, Term: uint64(first) + 1}
		voter.put(firstAppend)
		voter.put(transport.Message{Raft: preVote})
		voter.run()
		synctest.Wait()

		if campaigned.Load() {
			t.Error("the voter campaigned against the leader that it had just heard from")
		}
	})
}
