//go:build upgrade

package upgrade

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/cluster"
	"github.com/sluicelog/sluice/compat/internal/site"
)

// startOnBucket starts one broker whose bucket is a directory.
func startOnBucket(t *testing.T, binary, dir string) *fleet {
	f := &fleet{site.New(t, 1, cluster.Options{Overrides: []string{
		"sluice.remote.url=file://" + dir, "sluice.remote.owner.interval.ms=500", "sluice.remote.upload.interval.ms=500",
	}})}
	f.Brokers[0].SetBinary(binary)
	f.startAll()
	return f
}

// crossUploadedEnd commits a transaction whose only record is uploaded, and whose marker waits behind an open one.
func (f *fleet) crossUploadedEnd(topic string) {
	f.Sluice("topic create " + topic + " -p 1 -c remote.storage.enable=true")
	var producers []*kgo.Client
	for _, value := range []string{"whole", "open"} {
		c := f.Connect(kgo.TransactionalID(topic+value), kgo.TransactionTimeout(10*time.Minute))
		f.Must(c.BeginTransaction())
		f.Must(c.ProduceSync(f.T.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
		producers = append(producers, c)
	}
	f.Must(producers[0].EndTransaction(f.T.Context(), kgo.TryCommit))
	f.Await("checked 1 object", "remote verify "+topic)
}

// TestCrossingTransactionsAcrossReleases has each release read the other's manifest. Release 0.3 also meets a staged one.
func TestCrossingTransactionsAcrossReleases(t *testing.T) {
	t.Parallel()
	previous, dir := cluster.Release03Binary(t), t.TempDir()
	f := startOnBucket(t, previous, dir)
	run := func(binary string) {
		f.Brokers[0].SetBinary(binary)
		f.Brokers[0].Restart()
		f.awaitHTTP(f.Brokers[0], "/readyz")
	}
	f.crossUploadedEnd("before")
	run(cluster.Binary(t))
	f.crossUploadedEnd("after")
	f.wantLevel(6)
	f.Await(`(?s)aborted in these partitions: before-0\n.*\nafter +0 +0 +1 `, "cluster restore --dry-run")

	manifests, err := filepath.Glob(filepath.Join(dir, "topics", "*", "0", "*.manifest"))
	f.Must(err)
	staged := filepath.Join(filepath.Dir(slices.Max(manifests)), "0000000000002710-0000000100000001.manifest.staged")
	f.Must(os.WriteFile(staged, []byte("of an abandoned restore"), 0o600))
	run(previous)
	f.Await("checked 2 objects", "remote verify")
	f.Brokers[0].Kill()

	next := startOnBucket(t, previous, dir)
	next.Sluice("cluster restore --yes")
	for _, topic := range []string{"before", "after"} {
		next.Expect(0, "^whole\n$", "consume "+topic+" -o start -e --read-committed -q")
	}
}
