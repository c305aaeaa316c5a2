package engine

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/transport"
)

// intercept passes each message to drops from now on.
func (f *fabric) intercept(drops func(to kafkaproto.NodeID, m *raftdata.Message) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.drops = func(to kafkaproto.NodeID, m *transport.Message) bool { return drops(to, &m.Raft) }
}

// writeUntilCalm writes slowly until the election is long past, and returns between two ticks of a quiescent group.
func writeUntilCalm(t *testing.T, f *fabric, p *Partition) {
	t.Helper()
	f.allUp()
	for range 5 {
		time.Sleep(3 * time.Second)
		mustCommit(t, p, "value")
	}
	time.Sleep(3*time.Second + tickEvery/2)
	synctest.Wait()
}

// ticksSoFar returns the number of ticks of each replica.
func ticksSoFar(f *fabric) (ticks [3]int) {
	synctest.Wait()
	for i := range ticks {
		r := f.at(kafkaproto.NodeID(i + 1)).rep.Load()
		r.mu.Lock()
		ticks[i] = r.ticks
		r.mu.Unlock()
	}
	return ticks
}

func TestWriteLeavesFollowersQuiescent(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		writeUntilCalm(t, f, p)
		sent := map[raftdata.MessageType]int{}
		f.intercept(func(_ kafkaproto.NodeID, m *raftdata.Message) bool {
			sent[m.Type]++
			return false
		})

		const writes = 10
		before := ticksSoFar(f)
		for range writes {
			mustCommit(t, p, "value")
			time.Sleep(2 * time.Second)
			if a, b := f.at(2).HighWatermark(), f.at(3).HighWatermark(); a != p.LogEnd() || b != p.LogEnd() {
				t.Errorf("the followers' high watermarks are %d and %d, want %d", a, b, p.LogEnd())
			}
		}

		after := ticksSoFar(f)
		if after[0]-before[0] > 3*writes+1 || after[1] != before[1] || after[2] != before[2] {
			t.Errorf("%d writes took the replicas from %v to %v ticks, want 3 each on the leader alone", writes, before, after)
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		for _, kind := range []raftdata.MessageType{raftdata.MsgApp, raftdata.MsgAppResp, raftdata.MsgHeartbeat, raftdata.MsgHeartbeatResp} {
			if sent[kind] != 2*writes {
				t.Errorf("%d writes took %d of %v, want one for each follower", writes, sent[kind], kind)
			}
		}
	})
}

// A follower that has ticks reports no commit index.
func TestFollowerWithTicksGetsHeartbeats(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		writeUntilCalm(t, f, p)
		var last time.Time
		f.intercept(func(to kafkaproto.NodeID, m *raftdata.Message) bool {
			if m.From == 30 {
				m.Commit = 0
			}
			if to == 3 && m.Type == raftdata.MsgHeartbeat {
				last = time.Now()
			}
			return false
		})

		for range 3 {
			wrote := time.Now()
			mustCommit(t, p, "value")
			time.Sleep(3 * time.Second)
			synctest.Wait()

			f.mu.Lock()
			lasted := last.Sub(wrote)
			f.mu.Unlock()
			if active := f.brokers[0].engine.Active(); lasted < (quietAfter-3)*tickEvery || active != 0 {
				t.Errorf("heartbeats ended %v after a write, and the leader has %d active groups", lasted, active)
			}
		}
	})
}

func TestQuiescentFollowersFailOverAfterWrite(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		writeUntilCalm(t, f, p)
		mustCommit(t, p, "last")
		synctest.Wait()
		end := p.LogEnd()

		f.isolate(1, true)
		f.brokers[1].engine.BrokerDown(1)
		f.brokers[2].engine.BrokerDown(1)
		f.brokers[1].engine.Campaign(partitionID(1), p.LeaderEpoch())
		synctest.Wait()

		if next := f.at(2); !next.Leadership().Ready || next.HighWatermark() != end {
			t.Errorf("without a tick, broker 2 has %+v and high watermark %d, want a ready leader at %d",
				next.Leadership(), next.HighWatermark(), end)
		}
	})
}

// A call, such as one of retention, arrives while an append is unacknowledged.
func TestCallDuringWriteKeepsFailoverReady(t *testing.T) {
	onPair(t, func(t *testing.T, r *pairRig) {
		p := r.at(1)
		writeUntilCalm(t, r.fabric, p)
		r.intercept(func(_ kafkaproto.NodeID, m *raftdata.Message) bool { return m.Type == raftdata.MsgAppResp })
		appendOne(t, p, "value")
		synctest.Wait()

		r.brokers[0].engine.SetStopping([]kafkaproto.NodeID{2})
		synctest.Wait()

		if ready := p.rep.Load().failover.ready.Load(); !ready || len(r.requests) != 1 {
			t.Errorf("before the next tick, the leader has sent %d claims, and ready is %t", len(r.requests), ready)
		}
	})
}

// failWrites lets a broker's writes to files with a suffix fail, until the returned function is called.
func (f *fabric) failWrites(n kafkaproto.NodeID, suffix string) (end func()) {
	disk := f.brokers[n-1].fs.(*vfs.ErrFS)
	disk.Hook(func(op vfs.Op, name string) error {
		if op&vfs.OpWrite != 0 && strings.HasSuffix(name, suffix) {
			return syscall.ENOSPC
		}
		return nil
	})
	return func() { disk.Hook(func(vfs.Op, string) error { return nil }) }
}

func TestFollowerIsReadyAfterBlockedWrite(t *testing.T) {
	onPair(t, func(t *testing.T, r *pairRig) {
		p := r.at(1)
		writeUntilCalm(t, r.fabric, p)

		end := r.failWrites(2, ".log")
		_, fate := appendOne(t, p, "value")
		time.Sleep(2 * time.Second)
		end()
		if err := fateOf(fate); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Minute)
		if !r.at(2).rep.Load().failover.ready.Load() {
			t.Error("the follower does not expect to continue without its leader")
		}
	})
}

func TestQuiescentFollowerSavesConfiguration(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		writeUntilCalm(t, f, p)
		leader, follower := p.rep.Load(), f.at(3).rep.Load()
		durable := func() bool {
			synctest.Wait()
			follower.mu.Lock()
			defer follower.mu.Unlock()
			return follower.g.ConfDurable()
		}

		// The follower writes the entry, and learns of its commit once its disk is full.
		f.intercept(func(to kafkaproto.NodeID, m *raftdata.Message) bool { return to == 3 && len(m.Entries) == 0 })
		leader.do(func(*group.Group) {
			leader.change(raftdata.ConfChangeSingle{Type: raftdata.ConfChangeUpdateNode, NodeID: leader.self})
		})
		synctest.Wait()
		end := f.failWrites(3, "")
		f.dropWhen(nil)
		time.Sleep(5 * time.Second)
		if durable() {
			t.Fatal("the configuration is durable on a full disk")
		}

		end()
		mustCommit(t, p, "value")
		time.Sleep(5 * time.Second)
		if !durable() {
			t.Error("the follower has not saved the configuration")
		}
	})
}

// The leader has become quiescent at each point between two of Raft's quorum checks, which mark all followers as inactive.
func TestRejectedWriteMovesLeadershipOffFullDisk(t *testing.T) {
	for writes := range quietAfter {
		onThreeWithReserve(t, store.Tiering{}, func(t *testing.T, f *fabric, p *Partition) {
			writeUntilCalm(t, f, p)
			for range writes {
				mustCommit(t, p, "value")
				time.Sleep(2 * time.Second)
			}

			f.leave(testReserve/3, 1)
			if _, err := p.Append(oneRecord("value"), AppendOptions{NowMs: testNow}); !errors.Is(err, kerr.KafkaStorageError) {
				t.Fatalf("an append to a full disk returned %v", err)
			}

			time.Sleep(time.Second)
			if p.Leadership().Leading {
				t.Errorf("after %d further writes, the broker with the full disk keeps the leadership", writes)
			}
		})
	}
}
