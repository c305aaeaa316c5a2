package engine

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/transport"
)

// splitVote isolates the leader, broker 1, and makes brokers 2 and 3 campaign at the same instant. It returns the
// leader's epoch.
func splitVote(f *fabric) kafkaproto.LeaderEpoch {
	epoch := f.at(1).LeaderEpoch()
	f.isolate(1, true)
	f.delay.Store(int64(20 * time.Millisecond))
	for _, b := range f.brokers[1:] {
		b.engine.BrokerDown(1)
		b.engine.Campaign(partitionID(1), epoch)
	}
	return epoch
}

// Raft messages can arrive from a broker that sends no heartbeats. Both candidates must still agree on which retries first.
func TestSplitVoteWithoutHeartbeats(t *testing.T) {
	for name, report := range map[string]func(*Engine){
		"liveness unknown": func(*Engine) {},
		"reported dead": func(e *Engine) {
			e.BrokerDown(2)
			e.BrokerDown(3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			onThree(t, func(t *testing.T, f *fabric, _ *Partition) {
				f.same(1, 2, 3)
				for _, b := range f.brokers[1:] {
					report(b.engine)
				}
				epoch, began := splitVote(f), time.Now()
				p := f.leader(1)
				if took := time.Since(began); took > 600*time.Millisecond || p.LeaderEpoch() > epoch+2 {
					t.Errorf("elected after %s and %d terms", took, p.LeaderEpoch()-epoch)
				}
			})
		})
	}
}

// During a reassignment, each candidate can consider itself first. Raft's randomized timeout must then break the tie.
func TestSplitVoteWithConflictingOrder(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, _ *Partition) {
		f.same(1, 2, 3)
		for _, b := range f.brokers[1:] {
			b.engine.BrokerUp(2)
			b.engine.BrokerUp(3)
		}
		f.at(3).rep.Load().voters.Store(&[]kafkaproto.NodeID{1, 3, 2})
		splitVote(f)
		mustCommit(t, f.leader(1), "two")
	})
}

// The limit on early retries applies to one failover, not to the lifetime of a replica.
func TestSplitVoteRepeatedFailovers(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, _ *Partition) {
		var candidates []kafkaproto.NodeID
		f.mu.Lock()
		f.drops = func(to kafkaproto.NodeID, m *transport.Message) bool {
			if m.Raft.Type == raftdata.MsgVoteResp && m.Raft.Reject && !slices.Contains(candidates, to) {
				candidates = append(candidates, to)
			}
			return false
		}
		f.mu.Unlock()
		for round := range 2 * maxEarlyRetries {
			f.same(1, 2, 3)
			for _, b := range f.brokers {
				for n := range kafkaproto.NodeID(3) {
					b.engine.BrokerUp(n + 1)
				}
			}
			splitVote(f)
			began := time.Now()
			p := f.leader(1)
			if took := time.Since(began); took > 600*time.Millisecond {
				t.Fatalf("failover %d took %s", round, took)
			}
			f.mu.Lock()
			if len(candidates) != 2 {
				t.Errorf("failover %d had no split vote: rejected candidates %v", round, candidates)
			}
			candidates = nil
			f.mu.Unlock()

			f.delay.Store(0)
			f.isolate(1, false)
			time.Sleep(3 * time.Second)
			if f.leader() == p {
				f.allUp()
				f.brokers[p.Leadership().Leader-1].engine.Elect(t.Context(), []Election{{partitionID(1), 1}})
			}
			if f.leader() != f.at(1) {
				t.Fatal("broker 1 did not become the leader again")
			}
		}
	})
}
