package tiering

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// TestRestoredObjectsWaitForConfirmedSettings gives a restored cluster settings that delete objects, as an old backup may.
func TestRestoredObjectsWaitForConfirmedSettings(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1)
		changes := map[string]string{
			"expired":  "-c retention.ms=1",
			"untiered": "-c remote.storage.enable=false -c remote.log.delete.on.disable=true",
		}
		for topic := range changes {
			old.Sluice("topic create " + topic + " -p 1 -c remote.storage.enable=true")
			old.Produce(topic, 0, 20)
		}
		old.awaitPlan(map[string]int64{"expired-0": 20, "untiered-0": 20})
		old.killAll()
		objects := old.objects(".data")
		if len(objects) < len(changes) {
			t.Fatalf("the bucket has only %v", old.objects(""))
		}
		gone := func(name string) bool { _, err := os.Stat(name); return err != nil }

		r := startOn(t, 1, old.dir)
		r.Expect(0, "sluice cluster confirm-settings", "cluster restore --yes")
		r.Expect(1, "sluice cluster confirm-settings", "cluster health")
		for topic, change := range changes {
			r.Sluice("topic alter " + topic + " " + change)
		}
		time.Sleep(4 * time.Second) // nothing shows that the checks have run and deleted nothing
		for topic := range changes {
			r.Holds(topic, 0, 20)
		}
		if slices.ContainsFunc(objects, gone) {
			t.Fatalf("of %v, the bucket has %v", objects, r.objects(".data"))
		}
		r.Sluice("cluster confirm-settings")
		for _, name := range objects {
			r.Poll("the deletion of "+name, func() bool { return gone(name) })
		}
	})
}
