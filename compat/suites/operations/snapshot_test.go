package operations

import (
	"fmt"
	"os"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestDeletionsReachBrokerBySnapshot deletes topics while a broker is down, until the metadata log has dropped the records.
func TestDeletionsReachBrokerBySnapshot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer, "metadata.log.max.record.bytes.between.snapshots=1", "log.retention.check.interval.ms=100",
			"log.segment.delete.delay.ms=0")
		s.placeTopic("t", "1,2,3")
		s.placeTopic("deleted", "1,2,3")
		s.Stop(3)
		s.Sluice("topic delete t deleted -y")
		s.Sluice("topic create t -p 1 -r 3")
		s.Produce("t", 100, 110)
		snapshots := make(map[string]bool)
		changes := 0
		s.Poll("several metadata snapshots", func() bool {
			changes++
			s.Sluice(fmt.Sprint("topic alter t -c retention.ms=", 900_000_000+changes))
			for _, name := range s.Files(1, "__cluster_metadata-0/*.checkpoint") {
				snapshots[name] = true
			}
			return len(snapshots) > 6
		})
		s.Start(3)
		s.servedBy(3, 100, 110)
		s.Poll("the old logs to be removed", func() bool { return len(s.Files(3, "deleted-*"))+len(s.Files(3, "t-0.*")) == 0 })
	})
}

// TestUnknownLogIsSetAside gives a broker a log for which the metadata has neither a topic nor a deletion.
func TestUnknownLogIsSetAside(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		other := &rig{site.Start(t, 1, "sluice.http.listeners=")}
		other.Sluice("topic create t -p 1")
		other.Produce("t", 500, 510)
		other.Stop(1)
		s.Stop(3)
		s.Must(os.CopyFS(s.Path(3, "t-0"), os.DirFS(other.Path(1, "t-0"))))
		s.Start(3)
		s.Logs(3, s.excerpt(`\| (no topic in the metadata[^|]*) \|`))
		s.placeTopic("t", "1,2,3")
		s.Logs(3, s.excerpt(`\| (set aside the log[^|]*) \|`))
		s.Start(3)
		if len(s.Files(3, "t-0.*-stray/*.log")) == 0 {
			t.Fatal("the unknown log was not kept")
		}
		s.Must(os.RemoveAll(s.Files(3, "t-0.*-stray")[0]))
		s.servedBy(3, 0, 100)
	})
}
