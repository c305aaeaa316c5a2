//go:build upgrade

package upgrade

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/compat/cluster"
	"github.com/sluicelog/sluice/compat/internal/site"
)

// TestRollbackWithABadObject has release 0.3 continue from this release's owner object, and from a manifest that marks an
// object as bad. Only the follower has that object's records.
func TestRollbackWithABadObject(t *testing.T) {
	t.Parallel()
	previous, current, dir := cluster.Release03Binary(t), cluster.Binary(t), t.TempDir()
	f := &fleet{site.New(t, 3, cluster.Options{Overrides: []string{
		"sluice.remote.url=file://" + dir, "sluice.remote.owner.interval.ms=500", "sluice.remote.upload.interval.ms=500",
		"sluice.remote.delete.delay.ms=2000", "sluice.balancer.enable=false",
	}})}
	for _, b := range f.Brokers {
		b.SetBinary(previous)
	}
	f.startAll()
	objects := func(pattern string) []string {
		paths, err := filepath.Glob(filepath.Join(dir, "topics", "*", "0", pattern))
		f.Must(err)
		return paths
	}
	// lead runs a binary on the brokers, and has broker 3 lead. Broker 1 would repair the object while it leads.
	lead := func(binary string, brokers ...int) {
		f.Sluice("config set topic orders remote.log.copy.disable=true")
		for _, n := range brokers {
			f.Brokers[n-1].SetBinary(binary)
			f.Brokers[n-1].Restart()
			f.awaitHTTP(f.Brokers[n-1], "/readyz")
		}
		f.Eventually(func() error { return f.Try("partition leader orders/0 3").Err() })
		f.Sluice("config set topic orders remote.log.copy.disable=false")
	}
	wantBad := func() {
		t.Helper()
		f.Eventually(func() error {
			_, err := f.Match(1, `bad: orders/0, offsets 0 to 99`, "remote verify orders")
			return err
		})
	}
	f.Sluice("topic create orders -p 1 -r 2 -c remote.storage.enable=true")
	f.Sluice("partition move orders/0 --to 1,2 --wait")
	f.Produce("orders", 0, 100)
	f.Await("checked 1 object", "remote verify orders")
	f.Sluice("partition move orders/0 --to 3,1 --wait")
	lead(current, 1, 2, 3)
	f.Await(`orders +0 +3 +100 +100 `, "remote status")

	object := objects("*.data")[0]
	f.Must(os.Rename(object, object+".away"))
	unmarked := slices.Max(objects("*.manifest"))
	wantBad()
	f.Poll("the manifest with the mark", func() bool { return slices.Min(objects("*.manifest")) > unmarked })
	if all := objects("*.data"); len(all) > 0 {
		t.Fatalf("release 0.3 would delete %v", all)
	}

	lead(previous, 3)
	wantBad()
	lead(previous, 1, 2)
	f.Produce("orders", 100, 200)
	f.Await(`orders +0 +3 +100 +200 `, "remote status")
	f.Must(os.Rename(object+".away", object))
	f.Await("checked 2 objects", "remote verify orders")
	f.Holds("orders", 0, 200)

	f.Must(os.Remove(object))
	lead(current, 1, 2, 3)
	wantBad()
	f.wantLevel(6)
	f.Sluice("cluster upgrade")
	f.Await(`checked \d object`, "remote verify orders")
	f.Holds("orders", 0, 200)
}
