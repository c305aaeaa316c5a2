//go:build upgrade

package upgrade

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestBadObjectOfRelease03 loses an object that release 0.3 uploaded. Only the follower has that object's records, and it may
// upload them only from level 7 on.
func TestBadObjectOfRelease03(t *testing.T) {
	t.Parallel()
	previous, dir := release(t, 3), t.TempDir()
	f := &fleet{site.New(t, 3, cluster.Options{Overrides: []string{
		"sluice.remote.url=file://" + dir, "sluice.remote.owner.interval.ms=500", "sluice.remote.upload.interval.ms=500",
		"sluice.remote.delete.delay.ms=2000", "sluice.balancer.enable=false",
	}})}
	for _, b := range f.Brokers {
		b.SetBinary(previous)
	}
	f.Binary = previous
	f.startAll()
	objects := func(pattern string) []string {
		paths, err := filepath.Glob(filepath.Join(dir, "topics", "*", "0", pattern))
		f.Must(err)
		return paths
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
	f.upgradeStopped(false)
	f.Eventually(func() error { return f.Try("partition leader orders/0 3").Err() }) // Broker 1 would repair the object.
	f.Await(`orders +0 +3 +100 +100 `, "remote status")

	object := objects("*.data")[0]
	f.Must(os.Rename(object, object+".away"))
	unmarked := slices.Max(objects("*.manifest"))
	wantBad()
	f.Poll("the manifest with the mark", func() bool { return slices.Min(objects("*.manifest")) > unmarked })
	if all := objects("*.data"); len(all) > 0 {
		t.Fatalf("%v were uploaded below level 7", all)
	}

	f.finalizeFrom(6)
	f.Await(`checked \d object`, "remote verify orders")
	f.Holds("orders", 0, 100)
}
