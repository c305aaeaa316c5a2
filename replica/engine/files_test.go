package engine

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// fill appends so many records of a mebibyte each.
func fill(t *testing.T, p *Partition, n int) {
	t.Helper()
	for range n {
		a, err := p.Append(records(1, 1<<20), AppendOptions{NowMs: testNow})
		if err != nil {
			t.Fatal(err)
		}
		fate := make(chan error, 1)
		if p.WhenCommitted(a.End, func(err error) { fate <- err }); <-fate != nil {
			t.Fatal("not committed")
		}
	}
}

// TestNewReplicasGetFiles: what lies in a large log for long comes to new replicas as files, though none of
// its entries are gone; voters that are there go on with entries.
func TestNewReplicasGetFiles(t *testing.T) {
	for _, alone := range []bool{true, false} {
		t.Run(fmt.Sprint("alone=", alone), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFabric(t, 4)
				defer f.close()
				before, after := on(1, 2, 3), on(1, 2, 4)
				if alone {
					before, after = on(1), on(1, 2)
				}
				f.open(Spec{Replicas: before})
				fill(t, f.leader(), filesFrom>>20+4)
				s := Spec{Replicas: append(before, after[len(after)-1]), Adding: after[len(after)-1:], First: []uint64{10}}
				if !alone {
					s.First, s.Removing = []uint64{10, 20, 30}, on(3)
				}
				f.open(s)
				mustCommit(t, f.leader(), "meanwhile")
				wantPlaced(t, f, 1, after)
				new := after[len(after)-1].Node
				f.same(1, new)
				for _, b := range f.brokers {
					if n := b.streams.Load(); (n > 0) != (b.node == new) {
						t.Errorf("broker %d fetched files %d times", b.node, n)
					}
				}
			})
		})
	}
}

// TestTrimWaitsForLeavingVoter reassigns a partition away from a voter that lags. The leader keeps the entries that
// the voter lacks while it is in the ISR, and does not delay the new replica for a voter that is down.
func TestTrimWaitsForLeavingVoter(t *testing.T) {
	for _, down := range []bool{false, true} {
		t.Run(fmt.Sprint("down=", down), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFabric(t, 4)
				defer f.close()
				f.open(Spec{Replicas: on(1, 2, 3)})
				p := f.leader()
				f.same(1, 2, 3)
				f.isolate(3, true)
				if down {
					f.brokers[0].engine.BrokerDown(3)
				}
				fill(t, p, filesFrom>>20+1)
				f.open(Spec{Replicas: on(1, 2, 3, 4), Adding: on(4), Removing: on(3), First: []uint64{10, 20, 30}})
				time.Sleep(8 * tickEvery) // less than an election timeout
				if first, _ := p.log.RaftStorage().FirstIndex(); (first > 1) != down {
					t.Errorf("the retained Raft log starts at index %d", first)
				}
				f.isolate(3, down)
				wantPlaced(t, f, 1, on(1, 2, 4))
				if leaving, added := f.brokers[2].streams.Load(), f.brokers[3].streams.Load(); leaving != 0 || added != 1 {
					t.Errorf("the leaving voter received %d snapshots and the new replica %d, want 0 and 1", leaving, added)
				}
			})
		})
	}
}

// TestLateReplicaOfCompactedLog: one of three is lost for good while another one has missed what was compacted
// since. That one gets files, though nothing is left of the first of them, and the lost one is replaced.
func TestLateReplicaOfCompactedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 4)
		defer f.close()
		f.allUp() // or the leader would step down for want of answers
		s := Spec{Replicas: on(1, 2, 3)}
		s.Config.SegmentBytes, s.Config.Compact, s.Config.MinCleanableRatio = 1<<10, true, -1
		f.open(s)
		p := f.leader()
		mustCommit(t, p, "first")
		f.same(1, 2, 3)
		f.isolate(2, true)
		for i := range 100 {
			mustCommit(t, p, fmt.Sprint("value ", i))
		}
		time.Sleep(time.Minute) // the cleaner comes by
		f.isolate(3, true)
		s.Replicas, s.Adding, s.Removing, s.First = on(1, 2, 3, 4), on(4), on(3), []uint64{10, 20, 30}
		f.open(s)
		before, _ := p.log.RaftStorage().LastIndex()
		time.Sleep(time.Minute)
		if now, _ := p.log.RaftStorage().LastIndex(); now > before+1 {
			t.Errorf("%d entries for a change that waits for a majority", now-before)
		}
		f.isolate(2, false)
		wantPlaced(t, f, 1, on(1, 2, 4))
		mustCommit(t, f.leader(), "last")
		if f.brokers[1].streams.Load() == 0 {
			t.Error("the late one has caught up without files")
		}
	})
}

// TestWithoutMajority: a leader that nobody follows takes what acks=1 writes up to a bound, and refuses the
// rest at once.
func TestWithoutMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.allUp() // or the leader would step down for want of answers
		f.open(Spec{Replicas: on(1, 2, 3)})
		p := f.leader()
		f.same(1, 2, 3)
		f.mute(1, true)
		taken := 0
		for ; taken < 200; taken++ {
			_, err := p.Append(records(1, 1<<20), AppendOptions{NowMs: testNow})
			if errors.Is(err, kerr.NotEnoughReplicas) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(20 * time.Millisecond)
		}
		if most := unsettledMost >> 20; taken < most || taken > most+2 {
			t.Errorf("%d MiB were taken without a majority, %d are the bound", taken, most)
		}
		f.mute(1, false)
		time.Sleep(2 * time.Second)
		mustCommit(t, p, "again")
	})
}

// TestPreferredLeaderWaits: with auto.leader.rebalance.enable=false nobody is given the lead back.
func TestPreferredLeaderWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.allUp()
		for _, b := range f.brokers {
			b.engine.SetLeaderRebalance(false)
		}
		f.open(Spec{Replicas: on(1, 2, 3)})
		mustCommit(t, f.leader(), "one")
		f.same(1, 2, 3)
		f.brokers[0].engine.HandOver(func(*Partition) bool { return false })
		q := f.leader(1)
		time.Sleep(time.Minute)
		if !q.Leadership().Leading {
			t.Error("the lead was given back")
		}
		for _, b := range f.brokers {
			b.engine.SetLeaderRebalance(true)
		}
		mustCommit(t, q, "two") // wakes it
		time.Sleep(time.Minute)
		if !f.at(1).Leadership().Leading {
			t.Error("the lead was not given back")
		}
	})
}

// TestFiles: a replica that has fallen behind what the leader keeps as entries gets files, goes on with
// entries, and can lead.
func TestFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		spec := Spec{Replicas: on(1, 2, 3)}
		spec.Config.SegmentBytes, spec.Config.RetentionBytes, spec.Config.RetentionAge = 1<<10, -1, -1
		f.open(spec)
		p := f.leader()
		mustCommit(t, p, "first")
		f.same(1, 2, 3)
		f.isolate(3, true)
		for i := range 100 {
			mustCommit(t, p, fmt.Sprint("value ", i))
		}
		if _, err := p.DeleteRecords(60); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		f.isolate(3, false)
		for range 300 {
			synctest.Wait()
			if f.at(3).HighWatermark() == 101 {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
		if q := f.at(3); q.HighWatermark() != 101 || q.LogStart() != 60 || f.brokers[2].streams.Load() != 1 {
			t.Fatalf("high watermark %d, log start %d, %d streams", q.HighWatermark(), q.LogStart(), f.brokers[2].streams.Load())
		}
		mustCommit(t, p, "as an entry")
		f.same(1, 2) // 3 has other segments below the log start
		f.brokers[0].engine.BrokerDown(2)
		f.isolate(1, true)
		f.brokers[2].engine.BrokerDown(1)
		f.brokers[1].engine.BrokerDown(1)
		f.brokers[2].engine.Campaign(partitionID(1), p.LeaderEpoch())
		mustCommit(t, f.leader(1, 2), "led by who got files")
	})
}
