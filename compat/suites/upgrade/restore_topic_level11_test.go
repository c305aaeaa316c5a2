//go:build upgrade

package upgrade

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// Release 0.10 uploads and deletes a topic. Its restore needs the finalization.
func TestTopicRestoreAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	previous := release(t, 10)
	f := &fleet{site.New(t, 1, cluster.Options{Overrides: []string{
		"sluice.remote.url=file://" + t.TempDir(), "sluice.remote.owner.interval.ms=1000", "sluice.remote.upload.interval.ms=500",
		"sluice.http.listeners=", "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0",
	}})}
	b := f.Brokers[0]
	b.SetBinary(previous)
	f.Binary = previous
	f.startAll()

	f.Sluice("topic create orders -p 1 -c remote.storage.enable=true")
	f.Produce("orders", 0, 10)
	f.Sluice("consume orders -g billing -o start -n 4")
	f.Await(`orders +0 +\d+ +\d+ +10 `, "remote status")
	f.AwaitBackup(func(restore.Partition) error { return nil })
	f.Sluice("topic delete orders --yes")

	f.upgradeStopped(true)
	f.Expect(1, "feature level 12|sluice.version", "topic restore orders --yes")

	f.finalizeFrom(levelOf(t, previous))
	f.Sluice("topic restore orders --yes")
	f.wantRollbackRejected(b, previous)
	f.Holds("orders", 0, 10)
	f.Expect(0, `^4\n`, "consume orders -g billing -n 1 -q")
	f.Expect(0, "restored already", "topic restore orders --yes")
}
