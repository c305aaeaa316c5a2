//go:build upgrade

package upgrade

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const restoredTopic = "orders"

// startUnfinalized starts this release at level 1 on three brokers, with one record that release 0.1 wrote.
func startUnfinalized(t *testing.T) *fleet {
	f := startRelease(t, 1, 3)
	site.Must(t, f.createTopic(restoredTopic, 1))
	f.produceKey("old")
	f.upgradeStopped(false)
	f.awaitHTTP(f.Brokers[0], "/api/v1/safe-to-restart")
	return f
}

func (f *fleet) produceKey(key string) {
	f.T.Helper()
	f.Must(f.Connect().ProduceSync(f.T.Context(), &kgo.Record{Topic: restoredTopic, Key: []byte(key)}).FirstErr())
}

// wantRestored checks that the topic accepts a write, and that exactly these keys precede it.
func (f *fleet) wantRestored(keys ...string) {
	w := &workload{fleet: f}
	w.wantKeys(restoredTopic, 0, keys, w.appendEnd(restoredTopic, 0))
}

// TestDowngradeFromBackup returns to the copies from step 3 of docs/operate/upgrade.md.
func TestDowngradeFromBackup(t *testing.T) {
	t.Parallel()
	f := startUnfinalized(t)
	f.produceKey("backed up")
	backups := make([]string, len(f.Brokers))
	for i, b := range f.Brokers {
		site.Must(t, b.Stop())
		backups[i] = t.TempDir()
		site.Must(t, os.CopyFS(backups[i], os.DirFS(b.DataDir())))
	}
	f.startAll()
	f.finalize()
	f.produceKey("after the backup")
	for i, b := range f.Brokers {
		b.Kill()
		site.Must(t, os.RemoveAll(b.DataDir()))
		site.Must(t, os.CopyFS(b.DataDir(), os.DirFS(backups[i])))
		b.SetBinary(cluster.ReleasedBinary(t))
	}
	f.startAll()
	f.wantRestored("old", "backed up")
}

// TestQuorumLossBeforeFinalization follows "Recovery below level 5" in CHANGELOG.md.
func TestQuorumLossBeforeFinalization(t *testing.T) {
	t.Parallel()
	f := startUnfinalized(t)
	for _, b := range f.Brokers {
		b.Kill()
	}
	survivor := f.Brokers[0]
	entries, err := filepath.Glob(filepath.Join(survivor.DataDir(), "*"))
	site.Must(t, err)
	f.Sluice("log survive --yes " + strings.Join(entries, " "))
	survivor.Restart()
	f.Brokers = []*cluster.Broker{survivor, joiner(t, 4, cluster.Binary(t), survivor), joiner(t, 5, cluster.Binary(t), survivor)}
	cluster.StartAll(t, f.Brokers[1:])
	f.Sluice("cluster drain 2 3 --wait")
	f.Sluice("cluster remove 2")
	f.Sluice("cluster remove 3")

	f.awaitHTTP(survivor, "/api/v1/safe-to-restart")
	survivor.Kill()
	f.wantRestored("old")
}
