package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/log/vfs"
)

// TestLeaderSyncSharesRound checks E18. Only the responses of followers delay the commit.
func TestLeaderSyncSharesRound(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		synctest.Wait()
		const delay = time.Millisecond
		f.delay.Store(int64(delay))
		began, r := time.Now(), p.rep.Load()
		// A sync that ends during the proposal's round gets a round of its own, so this one ends after it.
		proposed := make(chan struct{})
		f.brokers[0].fs.(*vfs.ErrFS).Hook(func(op vfs.Op, _ string) error {
			if op&(vfs.OpSync|vfs.OpSyncFS) != 0 {
				<-proposed
			}
			return nil
		})
		_, fate := appendOne(t, p, "two")
		synctest.Wait()
		close(proposed)
		synctest.Wait()
		r.in.Lock()
		if r.in.synced == 0 {
			t.Error("the leader's sync got a round before any follower responded")
		}
		r.in.Unlock()
		f.isolate(3, true) // the commit needs the leader's sync
		if err := fateOf(fate); err != nil || time.Since(began) != 2*delay {
			t.Errorf("commit after %v: %v", time.Since(began), err)
		}
	})
}
