package tiering

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// The followers have removed a value and its tombstone, and the leader uploads both once the topic is plain and tiered.
func TestEvictionUncoversNoDeletedKey(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		r := &rig{site.New(t, 3, cluster.Options{Overrides: append(slices.Clone(fast), "sluice.remote.url=file://"+dir, "log.cleaner.backoff.ms=200")}), dir}
		r.Start()
		r.Healthy()
		u := r.newUploaded("state", "-c cleanup.policy=compact -c min.cleanable.dirty.ratio=0.01 -c delete.retention.ms=1")
		leader := r.Leader("state")
		leader.Kill()
		leader.Override("log.cleaner.enable=false")
		leader.Restart()
		r.Healthy()
		r.Poll("the preferred leader", func() bool {
			r.Try(fmt.Sprint("partition leader state/0 ", slices.Index(r.Brokers, leader)+1))
			return r.Leader("state") == leader
		})
		for _, value := range [][]byte{[]byte("value"), nil} {
			u.send(&kgo.Record{Topic: "state", Key: []byte("erased"), Value: value})
			u.end++
			u.write(600, 1<<30)
		}
		for range 2 {
			time.Sleep(2 * time.Second)
			u.write(300, 1<<30)
		}
		time.Sleep(2 * time.Second)
		r.Sluice("topic alter state --yes -c cleanup.policy=delete")
		r.Sluice("topic alter state --yes -c remote.storage.enable=true -c local.retention.bytes=5500000")
		u.awaitManifest(u.complete)
		time.Sleep(2 * time.Second)
		leader.Kill()
		records := func() int { return strings.Count(r.Sluice(`consume state -o start -e -q -f %k\n`), "erased") }
		if n := records(); n != 0 {
			t.Errorf("a consumer gets %d records of the key from a compacted replica", n)
		}
		r.Sluice("topic alter state -c local.retention.bytes=1")
		r.awaitEvicted("state")
		if n := records(); n != 2 {
			t.Errorf("a consumer gets %d records of the key, want its value and its tombstone", n)
		}
	})
}
