//go:build upgrade

package upgrade

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// startOnBucket starts one broker whose bucket is a directory.
func startOnBucket(t *testing.T, binary, dir string) *fleet {
	f := &fleet{site.New(t, 1, cluster.Options{Overrides: []string{
		"sluice.remote.url=file://" + dir, "sluice.remote.owner.interval.ms=500", "sluice.remote.upload.interval.ms=500",
	}})}
	f.Brokers[0].SetBinary(binary)
	f.Binary = binary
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

// TestCrossingTransactionsAcrossReleases restores a manifest of release 0.3, and one of this release at level 6.
func TestCrossingTransactionsAcrossReleases(t *testing.T) {
	t.Parallel()
	previous, dir := release(t, 3), t.TempDir()
	f := startOnBucket(t, previous, dir)
	f.crossUploadedEnd("before")
	f.upgradeStopped(false)
	f.crossUploadedEnd("after")
	f.wantLevel(6)
	f.Await(`(?s)aborted in these partitions: before-0\n.*\nafter +0 +0 +1 `, "cluster restore --dry-run")

	f.Await("checked 2 objects", "remote verify")
	f.Brokers[0].Kill()

	next := startOnBucket(t, cluster.Binary(t), dir)
	next.Sluice("cluster restore --yes")
	next.Expect(0, "^$", "consume before -o start -e --read-committed -q")
	next.Expect(0, "^whole\n$", "consume after -o start -e --read-committed -q")
}
