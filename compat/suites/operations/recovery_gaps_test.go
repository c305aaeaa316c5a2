package operations

import (
	"os"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestRecoveryFindsALostSegment(t *testing.T) { bubble.Test(t, checkLostSegment) }

// checkLostSegment removes the offsets 10 to 19 and all that tells them from a gap of compaction, except the topic's settings.
func checkLostSegment(t *testing.T) {
	s := newSite(t, 3)
	for _, topic := range []string{"plain", "compacted"} {
		s.Sluice("topic create " + topic + " -p 1 -r 1 -c segment.ms=1000")
		s.Sluice("partition move " + topic + "/0 --to 1 --wait")
	}
	for _, records := range [][2]int{{0, 10}, {10, 20}, {20, 40}} {
		s.Produce("plain", records[0], records[1])
		s.Produce("compacted", records[0], records[1])
		time.Sleep(1100 * time.Millisecond)
	}
	s.Sluice("config set topic compacted min.compaction.lag.ms=3600000 cleanup.policy=compact --yes")
	s.Healthy()
	s.Stop()

	for _, pattern := range []string{"journal", "plain-0/*10.*", "plain-0/*00.raftindex", "compacted-0/*10.*", "compacted-0/*00.raftindex"} {
		names := s.Files(1, pattern)
		if len(names) == 0 {
			t.Fatalf("no file matches %s", pattern)
		}
		for _, name := range names {
			s.Must(os.RemoveAll(name))
		}
	}

	dirs := []string{s.Path(1), s.Path(2), s.Path(3)}
	s.recover("compacted-0 1 0-39 any from 40", append(dirs, "--dry-run")...)
	s.recover("plain-0 1 20-39 0-19, any from 40 the journal has lost the Raft state of this replica; broker 1 keeps 0-9 in plain-0.", dirs...)
	s.Start()
	s.Healthy()
	s.Holds("plain", 20, 40)
	if len(s.Files(1, "plain-0.*-lost/*00.log")) != 1 {
		t.Errorf("the records before the gap are not kept: %v", s.Files(1, "plain-0*/*.log"))
	}
}
