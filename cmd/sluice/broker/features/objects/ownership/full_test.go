package ownership

import (
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remotetest"
)

func TestFullStoreIsNotUnreachable(t *testing.T) {
	for cause, want := range map[error]State{bucket.ErrFull: Full, syscall.ENOSPC: Full, syscall.EDQUOT: Full, syscall.EIO: Unreachable} {
		synctest.Test(t, func(t *testing.T) {
			store := new(remotetest.Bucket)
			c := newCluster(t).start(store)
			c.after(2*settings.Lease(), Owned)

			store.SetFaults(func(op remotetest.Op, _ string) (f remotetest.Fault) {
				if op == remotetest.Put {
					f.Err = fmt.Errorf("put owner: %w", cause)
				}
				return f
			})
			synctest.Sleep(2 * settings.Lease())
			if got := c.nodes[0].Status(); got.State != want || (got.Remedy == FullRemedy) != (want == Full) {
				t.Errorf("%v: the active controller is %+v, want %s", cause, got, want)
			}

			store.SetFaults(nil)
			c.after(2*maxRetryGap, Owned)
		})
	}
}
