package engine

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// beat reports every broker's disk to the others, as package liveness does.
func (f *fabric) beat() {
	for _, from := range f.brokers {
		free, reserve := from.engine.FreeSpace()
		for _, to := range f.brokers {
			if to != from {
				to.engine.BrokerFull(from.node, from.engine.Full())
				to.engine.BrokerSpace(from.node, free, reserve)
			}
		}
	}
}

// leave sets the free space of some disks, and lets all brokers learn of it.
func (f *fabric) leave(free int64, nodes ...kafkaproto.NodeID) {
	for _, n := range nodes {
		f.brokers[n-1].fs.(*vfs.ErrFS).SetBudget(free)
	}
	time.Sleep(12 * time.Second)
	f.beat()
	f.beat() // the first one has counted the peers
}

// Followers pause while producers with acks=1 write to several partitions. All that the leader accepts commits later.
func TestUncommittedBytesFitOnFollowers(t *testing.T) {
	onThreeWithReserve(t, store.Tiering{}, func(t *testing.T, f *fabric, first *Partition) {
		second := Spec{ID: partitionID(2), TP: partitionName(2), Replicas: on(1, 2, 3)}
		for _, b := range f.brokers {
			if err := b.engine.Open(second); err != nil {
				t.Fatal(err)
			}
		}
		f.leave(testReserve+1<<20, 2, 3)
		parts := []*Partition{first, f.brokers[0].engine.ByID(second.ID)}
		f.delay.Store(int64(10 * time.Millisecond))
		var err error
		accepted := 0
		for ; err == nil && accepted < 100; accepted++ {
			_, err = parts[accepted%2].Append(oneRecord(strings.Repeat("x", 128<<10)), AppendOptions{NowMs: testNow})
		}
		if !errors.Is(err, kerr.KafkaStorageError) || !strings.Contains(err.Error(), "disks of brokers [2 3]") || accepted < 8 {
			t.Fatalf("append %d returned %v", accepted, err)
		}
		time.Sleep(3 * time.Second)
		for _, p := range parts {
			if synctest.Wait(); p.HighWatermark() != p.LogEnd() {
				t.Errorf("%s has committed %d of %d records", p.tp, p.HighWatermark(), p.LogEnd())
			}
		}
		if c := &f.brokers[0].engine.credit; c.accepted.Load() != c.settled.Load() {
			t.Errorf("%d bytes are accepted and %d settled", c.accepted.Load(), c.settled.Load())
		}
		f.leave(1<<30, 2)
		mustCommit(t, first, "a majority has space again")
	})
}

func TestDeadLettersUseMostOfTheReserve(t *testing.T) {
	onThreeWithReserve(t, store.Tiering{}, func(t *testing.T, f *fabric, p *Partition) {
		write := func() error {
			b := oneRecord("letter")
			b.MarkFromBroker()
			_, err := p.Append(b, AppendOptions{NowMs: testNow, All: true, Producer: producer.CheckOptions{Origin: producer.Coordinator}})
			time.Sleep(time.Second)
			return err
		}
		f.leave(testReserve/3, 1, 2, 3)
		if err := write(); err != nil || f.at(3).HighWatermark() != 11 {
			t.Errorf("a follower has committed %d records: %v", f.at(3).HighWatermark(), err)
		}
		if _, err := p.Append(oneRecord("record"), AppendOptions{NowMs: testNow}); !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("a producer's append returned %v", err)
		}
		f.leave(testReserve/5, 2, 3)
		if err := write(); !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("a dead letter for the journal's part of the reserve returned %v", err)
		}
	})
}

// Another program fills the followers' disks one by one, so that all logs differ and the leader's cannot commit.
func TestMedianLogLeadsOnFullDisks(t *testing.T) {
	for _, n := range []int{3, 5} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprint(n, restart), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { testMedianLogLeads(t, n, restart) })
			})
		}
	}
}

func testMedianLogLeads(t *testing.T, n int, restart bool) {
	f := newFabric(t, n)
	defer f.close()
	nodes := []kafkaproto.NodeID{1, 2, 3, 4, 5}[:n]
	spec := Spec{Replicas: on(nodes...)}
	start := func() {
		for _, b := range f.brokers {
			b.reserve = testReserve
			b.restart()
		}
		f.allUp()
		f.open(spec)
	}
	start()
	p := f.leader(nodes[1:]...)
	for i := n; i > 1; i-- {
		f.fill(nodes[i-1])
		appendOne(t, p, "missing on one more broker")
		time.Sleep(time.Second)
	}
	synctest.Wait()
	committed := p.HighWatermark()
	if int(committed) != n/2 || int(p.LogEnd()) != n-1 {
		t.Fatalf("%d of %d records are committed", committed, p.LogEnd())
	}
	if restart {
		start()
	}
	f.beat()
	epoch := p.LeaderEpoch()
	for range 30 {
		time.Sleep(time.Second)
		if synctest.Wait(); !restart && p.Leadership().Leading && p.LeaderEpoch() > epoch && p.LogEnd() > committed {
			t.Fatal("the leader that resigned leads again, with records that cannot commit")
		}
	}
	if p = f.leader(); p.HighWatermark() != committed || p.LogEnd() != committed {
		t.Fatalf("%d of %d records are committed, want %d of as many", p.HighWatermark(), p.LogEnd(), committed)
	}
	if start, err := p.DeleteRecords(-1); err != nil || start != committed {
		t.Errorf("the log starts at %d: %v", start, err)
	}
}

// Of four different logs, only the two longest can win, and neither can commit. One must still lead most of the time.
func TestStarvedLeadersDoNotBothAbstain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 4)
		defer f.close()
		start := func() {
			for _, b := range f.brokers {
				b.reserve = testReserve
				b.restart()
			}
			f.allUp()
			f.open(Spec{Replicas: on(1, 2, 3, 4)})
		}
		start()
		p := f.leader(2, 3, 4)
		for n := kafkaproto.NodeID(4); n > 1; n-- {
			f.fill(n)
			appendOne(t, p, "missing on one more broker")
			time.Sleep(time.Second)
		}
		start()
		f.beat()
		led := 0
		for range 100 {
			if time.Sleep(time.Second); f.at(1).Leadership().Leading || f.at(2).Leadership().Leading {
				led++
			}
		}
		if led < 50 {
			t.Errorf("the partition had a leader for %d of 100 s", led)
		}
	})
}

// A broker without a reserve never reports a full disk, and may have no space for a vote. The leader keeps serving reads.
func TestLeaderStaysForFullFollowersWithoutAReserve(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.same(1, 2, 3)
		epoch := p.LeaderEpoch()
		f.leave(0, 2, 3)
		appendOne(t, p, "only on the leader")
		for range 30 {
			time.Sleep(time.Second)
			f.beat()
		}

		if f.brokers[1].engine.Full() {
			t.Error("a broker without a reserve reports a full disk")
		}
		if lead := p.Leadership(); !lead.Ready || lead.Epoch != epoch || p.HighWatermark() != p.LogEnd()-1 {
			t.Errorf("%d of %d records are committed under %+v", p.HighWatermark(), p.LogEnd(), lead)
		}
	})
}

// A full broker reports no free space while it fails to measure that. It votes all the same.
func TestFullFollowersOfUnknownSpaceElectALeader(t *testing.T) {
	onThreeWithReserve(t, store.Tiering{}, func(t *testing.T, f *fabric, p *Partition) {
		f.fill(2)
		f.fill(3)
		appendOne(t, p, "only on the leader")
		f.reportFull(2, 3)

		if next := f.leader(); next.HighWatermark() != 10 || next.LogEnd() != 10 {
			t.Errorf("%d of %d records are committed, want 10 of 10", next.HighWatermark(), next.LogEnd())
		}
	})
}

// With one replica down, no leader can commit after the restart. Retention must free the space all the same.
func TestRetentionWithoutAReadyLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		spec := Spec{Replicas: on(1, 2, 3)}
		spec.Config.SegmentBytes = 1 << 20
		start := func() {
			for _, b := range f.brokers {
				b.reserve = testReserve
				b.restart()
			}
			f.allUp()
			f.open(spec)
		}
		start()
		p := f.leader(2, 3)
		mustCommit(t, p, strings.Repeat("x", testReserve))
		f.same(1, 2, 3)
		f.fill(2)
		f.isolate(3, true)
		appendOne(t, p, "only on the leader")
		time.Sleep(time.Minute)
		spec.Config.RetentionBytes = 1
		start()
		known := &f.brokers[0].engine.brokers
		known.mu.Lock()
		delete(known.up, 3) // liveness reports nothing about a broker that it has never heard
		known.mu.Unlock()
		f.beat()
		time.Sleep(6 * time.Minute)
		synctest.Wait()
		for _, p := range []*Partition{f.at(1), f.at(2)} {
			if p.LogStart() != 1 || p.HighWatermark() != 2 {
				t.Errorf("the log is [%d, %d) and committed up to %d: %+v", p.LogStart(), p.LogEnd(), p.HighWatermark(), p.Leadership())
			}
		}
	})
}
