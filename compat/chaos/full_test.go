package chaos

import (
	"os"
	"testing"

	"github.com/sluicelog/sluice/compat/cluster"
	rig "github.com/sluicelog/sluice/compat/internal/site"
)

// Another program fills all disks completely. The cluster must restart, serve reads and delete a topic (G19).
func TestStartOnFullDisks(t *testing.T) {
	s := rig.New(t, 3, cluster.Options{Overrides: []string{"log.segment.delete.delay.ms=0"}})
	for _, b := range s.Brokers {
		s.Must(os.MkdirAll(b.DataDir(), 0o755))
		if err := cluster.MountDisk(t, b.DataDir(), 256); err != nil {
			t.Skipf("this test needs root: %v", err)
		}
		t.Cleanup(b.Kill) // before the disk is unmounted
	}
	s.Start()
	for _, topic := range []string{"kept", "deleted"} {
		s.Sluice("topic create -p 1 -r 3 " + topic)
		s.Produce(topic, 0, 100)
	}
	s.Healthy()
	for n := 1; n <= 3; n++ {
		s.Poll("the ballast file", func() bool { return len(s.Files(n, "ballast")) == 1 })
	}
	for _, filler := range []string{"first", "second", "third"} { // each takes what the previous start has released
		s.Stop()
		for n := 1; n <= 3; n++ {
			s.Must(fill(s.Path(n, filler)))
		}
		s.Start()
		s.Holds("kept", 0, 100)
	}
	s.Sluice("topic delete deleted --yes")
	s.Poll("the removal of the topic's files", func() bool { return len(s.Files(1, "deleted-*")) == 0 })
}
