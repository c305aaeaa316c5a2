//go:build synctests

package mirror

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// lowerDisk leaves less than twice the reserve free, so that writes still succeed.
func (s *side) lowerDisk() {
	for _, b := range s.Brokers {
		bubble.SetDisk(b, 1<<34, 1<<34-400<<20)
	}
}

const diskReserve = "sluice.disk.reserve.bytes=268435456"

func TestLowDiskEndsTheDelayOfAStandby(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		primary, s := startSite(t, 1), startSite(t, 1, diskReserve)
		primary.Sluice("queue create jobs -p 1")
		primary.Sluice("topic create results -p 1")
		primary.Produce("jobs", 0, 3)
		primary.work("jobs", 3, "")
		s.Sluice("mirror create m --from " + primary.Bootstrap)
		s.Await(`jobs +0 +3 `, "group describe jobs")
		start := func(of *side) int64 { return of.listed(of.ListStartOffsets, "jobs")[0] }
		if time.Sleep(15 * time.Second); start(s) != 0 {
			t.Fatal("the standby deleted finished jobs while its disks had space")
		}
		s.lowerDisk()
		s.Poll("the end of the delay", func() bool { return start(s) == 3 })

		primary.Sluice("topic delete results --yes")
		primary.Sluice("topic create results -p 1")
		s.Await("recreated", "mirror status m")
		primary.Produce("results", 0, 1)
		primary.Produce("jobs", 3, 5)
		s.awaitCopy(primary, "jobs")
		primary.work("jobs", 2, "")
		if time.Sleep(15 * time.Second); start(s) != 3 || start(primary) != 0 {
			t.Fatalf("while results is behind, the standby starts at %d and the primary at %d", start(s), start(primary))
		}
		s.Sluice("topic delete results --yes")
		s.Poll("the release of the later jobs", func() bool { return start(s) == 5 })
		s.Expect(4, "ahead:jobs", "mirror promote m --dry-run")
		s.Sluice("mirror promote m --accept ahead:jobs --yes")
	})
}

func TestLowDiskDoesNotEndTheBarrier(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, s, _ := holdLetters(t, diskReserve)
		s.lowerDisk()
		if time.Sleep(15 * time.Second); s.listed(s.ListStartOffsets, "dlq.jobs")[0] != 0 {
			t.Error("the standby deleted dead letters whose jobs it lacks")
		}
	})
}
