//go:build synctests

package overload

import (
	"os"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/overload"
)

// startLedByFirst has one partition, which broker 1 leads.
func startLedByFirst(t *testing.T) *rig {
	r := start(t, 3, 1)
	r.Sluice("partition move bulk/0 --to 1,2,3 --wait")
	r.Sluice("partition leader bulk/0 1")
	r.Poll("broker 1 to lead", func() bool { return r.Leader("bulk") == r.Brokers[0] })
	return r
}

// written returns the size of the topic on a broker.
func (r *rig) written(broker int) (bytes int64) {
	for _, name := range r.Files(broker, "bulk-0/*.log") {
		if info, err := os.Stat(name); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

func TestSlowFollowerDoesNotSlowTheLoad(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startLedByFirst(t)
		bubble.LimitDisk(r.Brokers[2], "bulk", diskRate/8)

		const length = 5 * time.Second
		began := time.Now()
		r.begin(lasting(length, 2, -1, 1<<20))()
		if took := time.Since(began); took > length+2*time.Second {
			t.Errorf("the load took %v, and the disks of the majority need %v", took, length)
		}
	})
}

func TestReturningBrokerCatchesUpDuringTheLoad(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startLedByFirst(t)
		r.Brokers[2].Kill()

		load := lasting(8*time.Second, 2, -1, 1<<20)
		await := r.begin(load)
		r.Poll("a backlog", func() bool { return r.written(1) > 3*diskRate/2 })
		r.Start(3)
		bubble.LimitDisk(r.Brokers[2], "bulk", diskRate)
		t.Logf("the follower lacks %d bytes", r.written(1)-r.written(3))

		r.Poll("the follower to catch up", func() bool { return r.written(1)-r.written(3) < diskRate/4 })
		if stored, err := overload.Stored(t.Context(), r.admin, "bulk"); err != nil || stored > load.Records()*9/10 {
			t.Errorf("the follower has caught up only after %d of %d records (error %v)", stored, load.Records(), err)
		}
		await()
	})
}
