//go:build synctests

package overload

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestBusyDiskIsNotStalled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 3, 3)
		r.Produce("bulk", 0, 10)
		before := r.epochs()

		bubble.SlowProbe(r.Brokers[0], 40*time.Second)
		for range 25 { // The broker would exit after 20 s.
			r.Must(lasting(10*time.Millisecond, 1, -1, 1<<20).Run(t.Context(), r.Seeds(), "bulk"))
			time.Sleep(time.Second)
		}
		if n := r.epochs().ChangedSince(before); n > 0 {
			t.Errorf("%d partitions have had an election while all disks completed writes", n)
		}

		time.Sleep(7 * time.Second)
		if r.epochs().ChangedSince(before) == 0 {
			t.Error("a broker whose disk completes nothing has kept its partitions")
		}
	})
}
