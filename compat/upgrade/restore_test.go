package upgrade

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/cluster"
)

const restoredTopic = "orders"

// startUnfinalized starts this release at level 1 on three brokers, with one record that the previous release wrote.
func startUnfinalized(t *testing.T) *fleet {
	previous := cluster.ReleasedBinary(t)
	f := startFleet(t, previous, previous, previous)
	must(t, f.createTopic(restoredTopic, 1))
	f.produceKey("old")
	for _, b := range f.brokers {
		f.replace(b, cluster.Binary(t), false)
	}
	f.awaitHTTP(f.brokers[0], "/api/v1/safe-to-restart")
	return f
}

func (f *fleet) produceKey(key string) {
	f.t.Helper()
	must(f.t, f.client().ProduceSync(f.t.Context(), &kgo.Record{Topic: restoredTopic, Key: []byte(key)}).FirstErr())
}

// wantRestored checks that the topic accepts a write, and that exactly these keys precede it.
func (f *fleet) wantRestored(keys ...string) {
	w := &workload{fleet: f}
	w.wantKeys(restoredTopic, 0, keys, w.appendEnd(restoredTopic, 0))
}

func (f *fleet) run(args ...string) {
	f.t.Helper()
	command := exec.CommandContext(f.t.Context(), cluster.Binary(f.t), append(args, "-b", strings.Join(f.seeds(), ","))...)
	if out, err := command.CombinedOutput(); err != nil {
		f.t.Fatalf("sluice %v: %v\n%s", args, err, out)
	}
}

// TestDowngradeFromBackup follows "Rollback and downgrade" in docs/upgrades.md.
func TestDowngradeFromBackup(t *testing.T) {
	t.Parallel()
	f := startUnfinalized(t)
	f.produceKey("backed up")
	backups := make([]string, len(f.brokers))
	for i, b := range f.brokers {
		must(t, b.Stop())
		backups[i] = t.TempDir()
		must(t, os.CopyFS(backups[i], os.DirFS(b.DataDir())))
	}
	f.startAll()
	f.finalize()
	f.produceKey("after the backup")
	for i, b := range f.brokers {
		b.Kill()
		must(t, os.RemoveAll(b.DataDir()))
		must(t, os.CopyFS(b.DataDir(), os.DirFS(backups[i])))
		b.SetBinary(cluster.ReleasedBinary(t))
	}
	f.startAll()
	f.wantRestored("old", "backed up")
}

// TestQuorumLossBeforeFinalization follows "Below feature level 5" in docs/recovery.md.
func TestQuorumLossBeforeFinalization(t *testing.T) {
	t.Parallel()
	f := startUnfinalized(t)
	for _, b := range f.brokers {
		b.Kill()
	}
	survivor := f.brokers[0]
	entries, err := filepath.Glob(filepath.Join(survivor.DataDir(), "*"))
	must(t, err)
	f.run(append([]string{"log", "survive", "--yes"}, entries...)...)
	survivor.Restart()
	f.brokers = []*cluster.Broker{survivor, joiner(t, 4, cluster.Binary(t), survivor), joiner(t, 5, cluster.Binary(t), survivor)}
	cluster.StartAll(t, f.brokers[1:])
	f.run("cluster", "drain", "2", "3", "--wait")
	f.run("cluster", "remove", "2")
	f.run("cluster", "remove", "3")

	f.awaitHTTP(survivor, "/api/v1/safe-to-restart")
	survivor.Kill()
	f.wantRestored("old")
}
