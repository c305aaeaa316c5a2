package upgrade

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicelog/sluice/compat/cluster"
	"github.com/sluicelog/sluice/compat/internal/site"
)

// TestRollingUpgrade upgrades three brokers under load, rolls them back, upgrades again and finalizes. One
// broker of each round is killed instead of stopped.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	previous, current := cluster.ReleasedBinary(t), cluster.Binary(t)
	f := startFleet(t, previous, previous, previous)
	w := startWorkload(f)
	f.wantBlocked("no online broker supports a feature level above 1")
	for round, binary := range []string{current, previous, current} {
		for i, b := range f.Brokers {
			t.Logf("round %d: restarting broker %d", round+1, i+1)
			f.replace(b, binary, i == round)
			w.checkpoint()
			site.Must(t, f.createTopic(fmt.Sprintf("round-%d-%d", round, i), 1))
			switch last := i == len(f.Brokers)-1; {
			case last && binary == current:
				f.wantLevel(1)
			case binary == current:
				f.wantBlocked("broker 3 runs an older release")
			case !last:
				f.wantBlocked("broker 1 runs an older release")
			}
		}
	}
	site.Must(t, f.Brokers[1].Stop())
	f.wantBlocked("broker 2 is offline")
	f.Brokers[1].Restart()
	f.awaitHTTP(f.Brokers[1], "/readyz")
	f.wantQueuesRejected()
	f.finalize()
	f.wantQueuesWorking()
	w.checkpoint()
	f.wantRollbackRejected(f.Brokers[0], previous)
	w.checkpoint()
	f.replaceDisk(f.Brokers[1])
	w.checkpoint()
	w.finish()
}

// replaceDisk checks that a broker whose last start preceded the finalization can rejoin with an empty directory.
func (f *fleet) replaceDisk(b *cluster.Broker) {
	f.T.Helper()
	f.awaitHTTP(b, "/api/v1/safe-to-restart")
	b.Kill()
	f.Must(os.RemoveAll(b.DataDir()))
	b.Restart()
	f.awaitHTTP(b, "/readyz")
	f.awaitHTTP(f.Brokers[0], "/api/v1/safe-to-restart")
}

// TestSingleBroker takes one data directory through the same steps, with a clean stop and a crash in each
// direction.
func TestSingleBroker(t *testing.T) {
	t.Parallel()
	previous, current := cluster.ReleasedBinary(t), cluster.Binary(t)
	f := startFleet(t, previous)
	w := startWorkload(f)
	for i, binary := range []string{current, previous, current, previous, current} {
		f.replace(f.Brokers[0], binary, i == 2 || i == 3)
		w.checkpoint()
	}
	f.wantQueuesRejected()
	f.finalize()
	f.wantQueuesWorking()
	f.wantRollbackRejected(f.Brokers[0], previous)
	w.checkpoint()
	w.finish()
}

// wantRollbackRejected checks that the previous release exits on a finalized data directory and changes
// no file. It then starts the current release again.
func (f *fleet) wantRollbackRejected(b *cluster.Broker, previous string) {
	f.T.Helper()
	f.awaitHTTP(b, "/api/v1/safe-to-restart")
	f.Must(b.Stop())
	before := digests(f.T, b.DataDir())
	b.SetBinary(previous)
	wantExit(f.T, b, "written by a newer release")
	if after := digests(f.T, b.DataDir()); !maps.Equal(before, after) {
		f.T.Fatalf("the previous release changed the data directory:\n%v\n%v", before, after)
	}
	b.SetBinary(cluster.Binary(f.T))
	b.Restart()
	f.awaitHTTP(b, "/readyz")
	f.wantLevel(newest)
}

func digests(t testing.TB, dir string) map[string]string {
	t.Helper()
	sums := map[string]string{}
	site.Must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || entry.Name() == "LOCK" {
			return err
		}
		content, err := os.ReadFile(path)
		sums[path[len(dir):]] = fmt.Sprintf("%.4x", sha256.Sum256(content))
		return err
	}))
	return sums
}
