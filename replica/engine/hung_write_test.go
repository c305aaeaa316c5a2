package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/internal/leadership"
)

// TestHungWriteEndsQuiescence blocks one write of a leader whose broker stays alive, and whose followers have no ticks.
func TestHungWriteEndsQuiescence(t *testing.T) {
	for _, c := range []struct {
		name, walDir      string
		syncTime, blocked time.Duration
		replaced          bool
	}{
		{name: "a short wait", syncTime: time.Millisecond, blocked: 5 * time.Second, replaced: false},
		{name: "a slow write-ahead log", walDir: "/wal", syncTime: time.Millisecond, blocked: 14 * time.Second, replaced: false},
		{name: "a slow disk", syncTime: 5 * time.Second, blocked: 14 * time.Second, replaced: false},
		{name: "a hung write", syncTime: time.Millisecond, blocked: 12 * time.Second, replaced: true},
		{name: "a hung write with two volumes", walDir: "/wal", syncTime: time.Millisecond, blocked: 25 * time.Second, replaced: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFabric(t, 3)
				defer f.close()
				f.brokers[0].walDir = c.walDir
				f.brokers[0].restart()
				f.open(Spec{Replicas: on(1, 2, 3)})

				p := f.leader(2, 3)
				writeUntilCalm(t, f, p)
				epoch := p.LeaderEpoch()
				f.brokers[0].engine.DiskSynced(c.syncTime)
				f.brokers[0].engine.SetLeaderTable(fabricLeaders{f})

				release := make(chan struct{})
				f.brokers[0].fs.(*vfs.ErrFS).Hook(func(op vfs.Op, _ string) error {
					if op&(vfs.OpSync|vfs.OpSyncFS) != 0 {
						<-release
					}
					return nil
				})

				if _, err := p.Append(oneRecord("blocked"), AppendOptions{NowMs: testNow}); err != nil {
					t.Error(err)
				}

				// A write that waits for that sync would also hold the log's mutex, which stops virtual time.
				r := p.rep.Load()
				r.mu.Lock()
				time.Sleep(c.blocked)
				if replaced := f.at(2).LeaderEpoch() > epoch; replaced != c.replaced {
					t.Errorf("replaced is %t after %s, want %t", replaced, c.blocked, c.replaced)
				}
				if resigned := !p.Leadership().Leading && f.brokers[0].stranded.Load() > 0; resigned != c.replaced {
					t.Errorf("the leader has sent its clients away: %t, want %t", resigned, c.replaced)
				}
				if n := f.transfers(1, leadership.WriteHung); n > 1 || (n == 1) != c.replaced {
					t.Errorf("the hung write was counted %d times", n)
				}
				if c.replaced && !t.Failed() {
					mustCommit(t, f.leader(1), "meanwhile")
				}

				close(release)
				r.mu.Unlock()
				time.Sleep(10 * time.Second)
				mustCommit(t, f.leader(), "later")
				f.same(1, 2, 3)
			})
		})
	}
}

// The followers are never woken here, so one leadership outlasts two hung writes.
func TestEachHungWriteIsCountedOnce(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.intercept(func(_ kafkaproto.NodeID, m *raftdata.Message) bool {
			return m.From == 10 && m.Type == raftdata.MsgAppResp
		})

		for want := uint64(1); want <= 2; want++ {
			writeUntilCalm(t, f, p)
			release := make(chan struct{})
			f.brokers[0].fs.(*vfs.ErrFS).Hook(func(op vfs.Op, _ string) error {
				if op&(vfs.OpSync|vfs.OpSyncFS) != 0 {
					<-release
				}
				return nil
			})
			appendOne(t, p, "blocked")

			r := p.rep.Load()
			r.mu.Lock()
			time.Sleep(20 * time.Second)
			close(release)
			r.mu.Unlock()

			if got := f.transfers(1, leadership.WriteHung); got != want {
				t.Errorf("%d hung writes were counted as %d", want, got)
			}
			time.Sleep(time.Minute)
			f.leader(2, 3)
		}
	})
}
