package operations

import (
	"fmt"
	"os"
	"testing"
)

// TestDeletionsReachBrokerBySnapshot deletes topics while a broker is down, until the metadata log has dropped the records.
func TestDeletionsReachBrokerBySnapshot(t *testing.T) {
	s := emptySite(t, 3, noBalancer, "metadata.log.max.record.bytes.between.snapshots=1", "log.retention.check.interval.ms=100",
		"log.segment.delete.delay.ms=0")
	s.placeTopic("t", "1,2,3")
	s.placeTopic("deleted", "1,2,3")
	s.stop(3)
	s.command("topic delete t deleted -y")
	s.command("topic create t -p 1 -r 3")
	s.produce("t", 100, 110)
	snapshots := make(map[string]bool)
	changes := 0
	s.poll("several metadata snapshots", func() bool {
		changes++
		s.command(fmt.Sprint("topic alter t -c retention.ms=", 900_000_000+changes))
		for _, name := range s.files(1, "__cluster_metadata-0/*.checkpoint") {
			snapshots[name] = true
		}
		return len(snapshots) > 6
	})
	s.start(3)
	s.servedBy(3, 100, 110)
	s.poll("the old logs to be removed", func() bool { return len(s.files(3, "deleted-*"))+len(s.files(3, "t-0.*")) == 0 })
}

// TestUnknownLogIsSetAside gives a broker a log for which the metadata has neither a topic nor a deletion.
func TestUnknownLogIsSetAside(t *testing.T) {
	s := emptySite(t, 3, noBalancer)
	other := &site{t: t, brokers: singleBroker(t)}
	other.command("topic create t -p 1")
	other.produce("t", 500, 510)
	other.stop(1)
	s.stop(3)
	s.must(os.CopyFS(s.path(3, "t-0"), os.DirFS(other.path(1, "t-0"))))
	s.start(3)
	s.logs(3, s.excerpt(`\| (no topic in the metadata[^|]*) \|`))
	s.placeTopic("t", "1,2,3")
	s.logs(3, s.excerpt(`\| (set aside the log[^|]*) \|`))
	s.start(3)
	if len(s.files(3, "t-0.*-stray/*.log")) == 0 {
		t.Fatal("the unknown log was not kept")
	}
	s.must(os.RemoveAll(s.files(3, "t-0.*-stray")[0]))
	s.servedBy(3, 0, 100)
}
