package store

import (
	"strings"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// The directory of a replica that has moved away waits for its removal, also if the partition returns meanwhile.
func TestDeletedDirectoryExplainsOnlyItsOwnReplica(t *testing.T) {
	for replica, wantOffline := range map[uint64]bool{2: false, 7: true} {
		fsys := vfs.Memory()
		clk := clock.NewManual(testStart)
		s, l := replicaOf(t, fsys, clk, Config{})
		noError(t, l.SetReplica(replica))
		must(l.SaveHardState(pb.HardState{Term: 1}))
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
