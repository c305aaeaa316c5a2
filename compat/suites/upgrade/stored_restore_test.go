package upgrade

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// firstWithTopicRestore is n of the first release 0.n that has feature level 12.
const firstWithTopicRestore = 11

// writeRestored restores a deleted topic, with a group's position.
func writeRestored(d *deployment) {
	d.Sluice("topic create revived -p 1 -c remote.storage.enable=true")
	d.Produce("revived", 0, 10)
	d.prints("consume revived -g revivers -o start -n 4", "0 1 2 3")
	d.Await(`revived +0 +\d+ +\d+ +10 `, "remote status")
	d.AwaitBackup(func(restore.Partition) error { return nil })

	d.Sluice("topic delete revived --yes")
	d.Sluice("topic restore revived --yes")
	d.Holds("revived", 0, 10)
}

func checkRestored(d *deployment) {
	d.Holds("revived", 0, 10)
	d.Expect(0, ` true +topic`, "config get topic revived sluice.cleanup.suspended")
	d.Expect(0, "restored already", "topic restore revived --yes")
	d.Expect(0, "have resumed", "topic restore --cancel --yes")
}

func resumeRestored(d *deployment) {
	d.prints("consume revived -g revivers -n 2", "4 5")
	d.Sluice("topic alter revived -c sluice.cleanup.suspended=false")
	d.Await(` false `, "config get topic revived sluice.cleanup.suspended")

	d.Produce("revived", 10, 20)
	d.Await(`revived +0 +\d+ +\d+ +20 `, "remote status")
	d.Holds("revived", 0, 20)
}

// tuning has the settings that level 12 has made dynamic, sorted.
var tuning = []string{"sluice.admission.delay.ms=30", "sluice.balancer.min.free.percent=15", "sluice.remote.delete.delay.ms=86400000"}

func writeTuning(d *deployment) { d.Sluice("config set broker " + strings.Join(tuning, " ")) }

func checkTuning(d *deployment) {
	for _, setting := range tuning {
		key, value, _ := strings.Cut(setting, "=")
		d.Expect(0, key+" +"+value+" ", "config get broker "+key)
	}
}

func resumeTuning(d *deployment) {
	d.Sluice("config set broker sluice.balancer.min.free.percent=10")
	d.Await(` 10 `, "config get broker sluice.balancer.min.free.percent")
}

// registeredDefault is in the settings of each node from firstWithTopicRestore on. The controller applies it to a new topic.
const registeredDefault = "num.partitions=3"

// writeDefaults checks that the release has stored the default, which only a node's registration has.
func writeDefaults(d *deployment) {
	stored := []byte(`"` + strings.Replace(registeredDefault, "=", `":"`, 1) + `"`)
	for _, b := range d.Brokers {
		names, err := filepath.Glob(filepath.Join(b.DataDir(), "__cluster_metadata-0", "*"))
		d.Must(err)
		if !slices.ContainsFunc(names, func(name string) bool {
			content, _ := os.ReadFile(name) // An old snapshot may be gone.
			return bytes.Contains(content, stored)
		}) {
			d.T.Fatalf("none of %v has %s", names, stored)
		}
	}
}

func checkDefaults(d *deployment) {
	found := d.Health()
	if slices.ContainsFunc(found, func(f site.Finding) bool { return f.Kind == "defaults_differ" || f.Kind == "unreachable" }) {
		d.T.Fatalf("health reports %+v", found)
	}
}

func resumeDefaults(d *deployment) {
	created, err := d.admin().CreateTopic(d.T.Context(), -1, -1, nil, "defaulted")
	d.Must(err)
	d.same("partitions of a new topic", created.NumPartitions, 3)
}
