package store

import (
	"testing"

	"github.com/sluicelog/sluice/log/vfs"
)

// TestOutageIsKeptUntilCleared closes and kills a store after a power loss, as offline commands and failed starts do.
func TestOutageIsKeptUntilCleared(t *testing.T) {
	disk := vfs.PowerLoss(1)
	open := func(boot string, want bool) *Store {
		t.Helper()
		o := salvageOptions(t, disk)
		o.BootID, o.KeepOutage = boot, true
		s := openStore(t, o)
		if s.Outage() != want {
			t.Fatalf("outage is %v", s.Outage())
		}
		return s
	}
	kill := func(s *Store) {
		disk = disk.Crash(vfs.PowerCrash)
		_ = s.Close() // the disk is gone
	}
	threeSegments(t, disk)
	kill(open("first", false))
	closeStore(t, open("second", true))
	kill(open("second", true))
	s := open("second", true)
	if err := s.ClearOutage(); err != nil {
		t.Fatal(err)
	}
	kill(s)
	closeStore(t, open("second", false))
	closeStore(t, open("third", false))
}

// A volume that is detached, or a virtual disk that drops its cache, loses writes although the boot id stays the same.
func TestTermIsNotReusedAfterAnUncleanStop(t *testing.T) {
	for seed := range uint64(8) {
		disk := vfs.PowerLoss(seed)
		s := openStore(t, salvageOptions(t, disk))
		l := openLog(t, s, 1, Config{})
		used := s.RaftTerm(l.ID())
		appendTo(t, l, values(1, "not synced"))
		disk = disk.Crash(vfs.PowerCrash)
		_ = s.Close() // the disk is gone

		s = openStore(t, salvageOptions(t, disk))
		if l = openLog(t, s, 1, Config{}); s.RaftTerm(l.ID()) <= used {
			t.Errorf("seed %d: the log ends at %d and continues in term %d", seed, l.EndOffset(), used)
		}
		closeStore(t, s)
	}
}
