//go:build synctests

package mainjob

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// These tests show that the faults have their effect, without which the others would pass for nothing.

func TestPowerLossTakesUnsyncedRecordsAndKillDoesNot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		bubble.TrackWrites(1)
		s := site.Start(t, 1, "sluice.durability=relaxed")
		s.Sluice("topic create t -p 1")
		s.Produce("t", 0, 100)
		s.Brokers[0].Kill()
		s.Start()
		s.Holds("t", 0, 100)
		for have := 100; have < 2000; have += 100 { // Each power loss may also keep everything.
			s.Produce("t", have, have+100)
			bubble.PowerOff(t, s.Brokers[0])
			s.Start()
			if n := len(strings.Fields(s.Sluice("consume -e t"))); n < have+100 {
				s.Holds("t", 0, n)
				return
			}
		}
		t.Error("no power loss took a record")
	})
}

func TestPausedBrokerRunsNoTimer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, "log.retention.check.interval.ms=1000")
		s.Sluice("topic create t -p 1 -c retention.ms=5000")
		s.Produce("t", 0, 10)
		s.Brokers[0].Signal(syscall.SIGSTOP)
		time.Sleep(time.Minute)
		const first = "t-0/00000000000000000000.log"
		if len(s.Files(1, first)) != 1 {
			t.Fatal("retention ran during the pause")
		}
		s.Brokers[0].Signal(syscall.SIGCONT)
		s.Poll("retention", func() bool { return len(s.Files(1, first)) == 0 })
	})
}

func TestFullDiskRejectsWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1)
		s.Sluice("topic create t -p 1")
		s.Produce("t", 0, 10)
		bubble.SetDisk(s.Brokers[0], 1<<34, 1<<34)
		cleared := s.Problem("disk_full")
		if s.Try("produce t --timeout=5s", "lost").Status == 0 {
			t.Error("a full disk accepted a record")
		}
		bubble.SetDisk(s.Brokers[0], 1<<34, 0)
		cleared()
		s.Produce("t", 10, 20)
		s.Holds("t", 0, 20)
	})
}

func TestChangedByteOnRunningBrokerIsFound(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1)
		s.Sluice("topic create t -p 1")
		s.Produce("t", 0, 10)
		s.Corrupt(s.Path(1, "t-0", "*.log"), -1)
		s.Expect(6, "corrupt.*KAFKA_STORAGE_ERROR", "consume -e t")
		s.Logs(1, "log is offline")
		s.Stop()
		if r := s.Exec("", "log", "verify", s.Path(1)); r.Status == 0 || !strings.Contains(r.Stdout+r.Stderr, "t-0") {
			t.Errorf("log verify does not report the partition: %+v", r)
		}
	})
}
