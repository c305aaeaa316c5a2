package engine

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/group"
)

// TestFullDiskMakesWay: a partition goes on where there is room, and where there is none the lead stays.
func TestFullDiskMakesWay(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.same(1, 2, 3)
		tell := func(n kafkaproto.NodeID) {
			for _, b := range f.brokers {
				b.engine.BrokerFull(n, true)
			}
		}
		tell(3)
		f.brokers[0].fs.(*vfs.ErrFS).SetBudget(0) // a write finds that out
		_, _ = f.at(1).Append(oneRecord("two"), AppendOptions{NowMs: testNow, All: true})
		began := time.Now()
		q := f.leader(1)
		if took := time.Since(began); q != f.at(2) || took > 2*time.Second {
			t.Fatalf("%d leads after %s", q.Leadership().Leader, took)
		}
		tell(1)
		f.brokers[1].fs.(*vfs.ErrFS).SetBudget(0)
		_, _ = q.Append(oneRecord("three"), AppendOptions{NowMs: testNow, All: true})
		epoch := q.LeaderEpoch()
		time.Sleep(20 * time.Second)
		if synctest.Wait(); q.LeaderEpoch() != epoch || !q.Leadership().Leading {
			t.Errorf("the lead goes round when all disks are full: epoch %d, then %d", epoch, q.LeaderEpoch())
		}
	})
}

// TestFullDiskGetsRoom: a follower whose disk takes no records lets go of what the leader has deleted, although
// the entries that say so cannot come there, and goes on with the room that this gives.
func TestFullDiskGetsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.allUp()
		spec := Spec{Replicas: on(1, 2, 3)}
		spec.Config.SegmentBytes = 4 << 10
		f.open(spec)
		p, late := f.leader(), f.at(3)
		for range 100 {
			mustCommit(t, p, "before")
		}
		f.same(1, 2, 3)
		most := late.Size()
		f.brokers[2].fs.(*vfs.ErrFS).Hook(func(op vfs.Op, name string) error {
			if op == vfs.OpWrite && strings.HasSuffix(name, ".log") && late.Size() >= most {
				return syscall.ENOSPC
			}
			return nil
		})
		for range 300 { // more than is sent without an answer
			mustCommit(t, p, "after")
		}
		if _, err := p.DeleteRecords(380); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if synctest.Wait(); late.LogStart() != 380 || late.LogEnd() != 400 {
			t.Errorf("the log with the full disk is [%d, %d), of %d bytes where %d fit", late.LogStart(), late.LogEnd(),
				late.Size(), most)
		}
	})
}

// TestOldRecordsLeaveTheDisk: retention takes the segment that is written to as well, when all of it is too old.
func TestOldRecordsLeaveTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		spec := Spec{Replicas: on(1, 2, 3)}
		spec.Config.RetentionAge = time.Hour
		f.open(spec)
		mustCommit(t, f.leader(), "old")
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		for n := kafkaproto.NodeID(1); n <= 3; n++ {
			if q := f.at(n); q.LogStart() != 1 || q.Size() != 0 {
				t.Errorf("broker %d: log start %d, %d bytes", n, q.LogStart(), q.Size())
			}
		}
	})
}

// TestAllDisksFull: where no replica has room the entry that moves the log start cannot be committed. What is too old
// goes all the same, and the partition takes records again.
func TestAllDisksFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.allUp()
		spec := Spec{Replicas: on(1, 2, 3)}
		spec.Config.SegmentBytes, spec.Config.RetentionAge = 4<<10, 3*time.Minute
		f.open(spec)
		p := f.leader()
		for range 100 {
			mustCommit(t, p, "before")
		}
		f.same(1, 2, 3)
		for _, b := range f.brokers {
			most := p.Size()
			if b.node == 1 { // it has written what the others cannot
				most++
			}
			b.fs.(*vfs.ErrFS).Hook(func(op vfs.Op, name string) error {
				if op == vfs.OpWrite && strings.HasSuffix(name, ".log") && f.at(b.node).Size() >= most {
					return syscall.ENOSPC
				}
				return nil
			})
		}
		_, _ = p.Append(oneRecord("too much"), AppendOptions{})
		time.Sleep(11 * time.Minute)
		mustCommit(t, f.leader(), "after")
		f.same(1, 2, 3)
	})
}

// TestLeaderWithoutRoom: entries that a full disk holds up do not count in an election. Otherwise the leader's log would
// end before what consumers have read elsewhere.
func TestLeaderWithoutRoom(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.same(1, 2, 3)
		late := f.at(3)
		f.brokers[2].fs.(*vfs.ErrFS).Hook(func(op vfs.Op, name string) error {
			if op == vfs.OpWrite && strings.HasSuffix(name, ".log") {
				return syscall.ENOSPC
			}
			return nil
		})
		for range 3 {
			mustCommit(t, p, "not there")
		}
		synctest.Wait()
		p.rep.Load().do(func(g *group.Group) { g.Yield(30) })
		for range 300 {
			time.Sleep(time.Millisecond)
			synctest.Wait()
			if l := late.Leadership(); l.Leading && late.LogEnd() < p.HighWatermark() {
				t.Fatalf("elected, and the log ends at %d of %d", late.LogEnd(), p.HighWatermark())
			}
		}
		mustCommit(t, f.leader(3), "where there is room")
		f.brokers[2].fs.(*vfs.ErrFS).Hook(func(vfs.Op, string) error { return nil })
	})
}
