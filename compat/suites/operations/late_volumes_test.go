//go:build synctests

package operations

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// After a crash, three brokers start empty and form a cluster, because no volume is there yet. Renames stand in for the mounts.
func TestAllVolumesAreLate(t *testing.T) {
	for _, settings := range [][]string{{noBalancer}, {noBalancer, "sluice.cluster.id=clusterclusterclusterA"}} {
		t.Run(fmt.Sprint(len(settings), " settings"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := site.Start(t, 3, settings...)
				s.Sluice("topic create t -p 1 -r 3")
				s.Healthy()
				s.Produce("t", 0, 100)
				for _, b := range s.Brokers {
					b.Kill()
					s.Must(os.Rename(b.DataDir(), b.DataDir()+".volume"))
				}

				s.Start()
				s.Sluice("topic create t -p 1 -r 3")
				s.Produce("t", 1000, 1010)
				for i, b := range s.Brokers {
					s.Must(os.Rename(b.DataDir(), b.DataDir()+".hidden"))
					s.Must(os.Rename(b.DataDir()+".volume", b.DataDir()))
					s.Poll("the exit", func() bool { return !b.Running() })
					s.Logs(i+1, "is no longer the directory that this process opened")
					s.Must(b.Launch())
					time.Sleep(20 * time.Second) // The two clusters meet.
				}

				for _, b := range s.Brokers {
					s.Must(b.AwaitReady())
				}
				s.Healthy()
				s.Holds("t", 0, 100)
			})
		})
	}
}
