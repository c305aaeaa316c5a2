package chaos

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// TestBadSectorUnderSendfile fails the reads of a sealed segment that one fetch sends whole, so that sendfile meets the
// error first. A lack of memory must change nothing, and EIO must move the consumer to another replica.
func TestBadSectorUnderSendfile(t *testing.T) {
	const records = 2500
	brokers := cluster.StartSeveral(t, 3, cluster.Options{})
	seeds := kgo.SeedBrokers(brokers[0].Address(), brokers[1].Address(), brokers[2].Address())
	cl, err := kgo.NewClient(seeds, kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(100<<10))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	admin := kadm.NewClient(cl)
	healthy := func() {
		t.Helper()
		wait := exec.Command(cluster.Binary(t), "cluster", "wait", "--healthy", "--bootstrap-server", brokers[0].Address(), "--timeout", "60s")
		if out, err := wait.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	healthy()
	if _, err := admin.CreateTopic(t.Context(), 1, 3, map[string]*string{"segment.bytes": new("1048576")}, "t"); err != nil {
		t.Fatal(err)
	}
	var all []*kgo.Record
	for i := range records {
		all = append(all, kgo.StringRecord(fmt.Sprintf("%01000d", i)))
	}
	if err := cl.ProduceSync(t.Context(), all...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	healthy()
	id, _, _ := cl.PartitionLeader("t", 0)
	leader := brokers[id-1]
	consume := func(limit time.Duration) (n int) {
		c, err := kgo.NewClient(seeds, kgo.ConsumeTopics("t"), kgo.FetchMaxPartitionBytes(2<<20), kgo.MetadataMinAge(100*time.Millisecond))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		for n < records && ctx.Err() == nil {
			for _, r := range c.PollFetches(ctx).Records() {
				if string(r.Value) != string(all[n].Value) {
					t.Fatalf("record %d is at offset %d", n, r.Offset)
				}
				n++
			}
		}
		return n
	}
	during := func(errno string, do func()) {
		stop, err := failReads(leader, errno, filepath.Join(leader.DataDir(), "t-0", "00000000000000000000.log"))
		if err != nil {
			cluster.SkipUnlessRequired(t, "reads cannot be failed here: %v", err)
		}
		defer stop()
		do()
	}
	during("ENOMEM", func() {
		if n := consume(time.Second); n > 0 || strings.Contains(leader.Output(), "log is offline") {
			t.Fatalf("%d records were consumed\n%s", n, leader.Output())
		}
	})
	during("EIO", func() {
		if n := consume(30 * time.Second); n != records || !strings.Contains(leader.Output(), "unreadable") {
			t.Fatalf("%d of %d records were consumed\n%s", n, records, leader.Output())
		}
	})
	healthy()
}
