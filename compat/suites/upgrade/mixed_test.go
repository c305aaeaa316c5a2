//go:build upgrade

package upgrade

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// oldestPeer is n of the first release 0.n that can run beside this one.
const oldestPeer = 11

func TestUpgradeFromOldestPeer(t *testing.T) { testRollingUpgrade(t, oldestPeer) }

// TestNewClusterRejectsPreviousRelease checks that a new cluster starts at the newest level.
func TestNewClusterRejectsPreviousRelease(t *testing.T) {
	t.Parallel()
	current := cluster.Binary(t)
	f := startFleet(t, current, current, current)
	f.wantLevel(newest)
	b := joiner(t, 4, release(t, oldestPeer), f.Brokers[1])
	wantExit(t, b, fmt.Sprintf("does not support finalized version %d of sluice.version", newest))
	b.SetBinary(current)
	b.Restart()
	f.wantLevel(newest)
}

// TestMixedBootstrap checks that a cluster with one founder of a previous release starts at that release's level,
// and that each release can join through the other.
func TestMixedBootstrap(t *testing.T) {
	t.Parallel()
	previous, current := release(t, oldestPeer), cluster.Binary(t)
	f := startFleet(t, current, current, previous)
	f.wantBlocked("broker 3 runs an older release")
	joiner(t, 4, current, f.Brokers[2]).Restart()
	late := joiner(t, 5, previous, f.Brokers[0])
	late.Restart()
	f.replace(f.Brokers[2], current, false)
	site.Must(t, late.Stop())
	f.wantBlocked("broker 5 runs an older release and is offline")
	late.SetBinary(current)
	late.Restart()
	f.finalizeFrom(levelOf(t, previous))
}

// TestPreviousReleaseMissedFinalization starts a previous release on a directory that has not recorded
// the finalized level, as after a crash during finalization. Its peers must keep it out.
func TestPreviousReleaseMissedFinalization(t *testing.T) {
	t.Parallel()
	previous, current := release(t, oldestPeer), cluster.Binary(t)
	f := startFleet(t, current, current, previous)
	b := f.Brokers[2]
	f.Stop(3)
	earlier := t.TempDir()
	f.Must(os.CopyFS(earlier, os.DirFS(b.DataDir())))
	b.SetBinary(current)
	f.Start(3)
	f.finalizeFrom(levelOf(t, previous))

	f.Stop(3)
	f.Must(errors.Join(os.RemoveAll(b.DataDir()), os.CopyFS(b.DataDir(), os.DirFS(earlier))))
	b.SetBinary(previous)
	f.Must(b.Launch())
	f.Logs(3, "the versions of the peer protocol have nothing in common")
	f.wantUnready(b)
	f.Must(f.createTopic("unaffected", 1))

	b.Kill()
	b.SetBinary(current)
	b.Restart()
	f.awaitHTTP(b, "/readyz")
	b.SetBinary(previous)
	wantExit(t, b, "written by a newer release")
}

func (f *fleet) wantUnready(b *cluster.Broker) {
	f.T.Helper()
	if _, err := site.Get(b.HTTP(), "/readyz"); err == nil {
		f.T.Fatal("a broker is ready although its peers refuse it")
	}
}
