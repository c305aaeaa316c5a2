package store

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/vfs"
)

// The directory of a replica that has moved away waits for its removal, also if the partition returns meanwhile.
func TestDeletedDirectoryExplainsOnlyItsOwnReplica(t *testing.T) {
	for replica, wantOffline := range map[uint64]bool{2: false, 7: true} {
		fsys := vfs.Memory()
		clk := clock.NewManual(testStart)
		s, l := replicaOf(t, fsys, clk, Config{})
		noError(t, l.SetReplica(replica))
		must(l.SaveHardState(journal.HardState{Term: 1}))
		closeStore(t, s)

		noError(t, fsys.Rename(l.dir, l.dir+"."+strings.Repeat("0", 32)+deleteSuffix))
		s = openStore(t, testOptions(t, fsys, clk))
		offline := must(s.OpenLog(testID(1), testTP(1), Config{})).Offline()
		if kafkaproto.IsCorrupt(offline) != wantOffline {
			t.Errorf("beside a deleted directory of replica %d: got %v, want offline %t", replica, offline, wantOffline)
		}
		closeStore(t, s)
	}
}

// A lost directory takes the log offline, and a deletion that was cut short does not, also after kill -9.
func TestLostDirectoryOfAReturnedPartition(t *testing.T) {
	for _, crash := range []bool{false, true} {
		for _, lost := range []bool{false, true} {
			fsys := vfs.PowerLoss(1)
			clk := clock.NewManual(testStart)
			cfg := Config{FileDeleteDelay: time.Minute}
			s, _ := replicaOf(t, fsys, clk, cfg)
			s.format.Store(int32(feature.Level13))
			noError(t, s.DeleteLogs(testID(1)))

			l := must(s.OpenLog(testID(1), testTP(1), cfg))
			noError(t, l.StartReplica(journal.ConfState{Voters: []uint64{1, 2, 3}}))
			appendEntries(t, l, entriesFrom(l, 1, 1, 0, 3))
			must(l.SaveHardState(journal.HardState{Term: 1}))
			noError(t, l.Flush())
			if crash {
				fsys = fsys.Crash(vfs.KillCrash)
			}
			_ = s.Close() // It fails after a crash.

			o := testOptions(t, fsys, clk)
			if lost {
				noError(t, o.FS.RemoveAll(l.dir))
			} else { // a deletion was cut short
				noError(t, o.FS.Rename(l.dir, l.dir+"."+strings.Repeat("0", 32)+deleteSuffix))
			}

			s = openStore(t, o)
			if offline := must(s.OpenLog(testID(1), testTP(1), cfg)).Offline(); kafkaproto.IsCorrupt(offline) != lost {
				t.Errorf("crash %t, lost %t: got %v", crash, lost, offline)
			}
			closeStore(t, s)
		}
	}
}
