package upgrade

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// Each is n of the first release 0.n that stores the fact.
const (
	firstWithPartitionCounts = 13
	firstWithBackfills       = 13
	firstWithProducerOrder   = 13
)

func writeGrown(d *deployment) {
	d.Must(d.createTopic("grown", 1))
	d.Produce("grown", 0, 1)
	d.prints("consume grown -g early -n 1", "0")

	d.Sluice("topic add-partitions grown --total 2")
	record := &kgo.Record{Topic: "grown", Partition: 1, Value: []byte("added")}
	d.Must(d.Connect().ProduceSync(d.T.Context(), record).FirstErr())
	checkGrown(d)
}

// checkGrown requires the offset 0 that follows from the partition count in the group's commit.
func checkGrown(d *deployment) {
	d.Eventually(func() error {
		offsets, err := d.admin().FetchOffsetsForTopics(d.T.Context(), "early", "grown")
		if at, found := offsets.Lookup("grown", 1); err != nil || !found || at.At != 0 {
			return fmt.Errorf("the offset of the added partition is %+v (%w), want 0", at, err)
		}
		return nil
	})
}

func resumeGrown(d *deployment) { d.prints("consume grown -g early -o end -n 1", "added") }

// writeBackfill stores records of 1971 under a retention of 50 years, which counts from their write.
func writeBackfill(d *deployment) {
	d.Must(d.createTopic("backfill", 1, fmt.Sprint("retention.ms=", centuryMs/2)))
	client := d.Connect()
	for _, value := range site.Numbers(0, 10) {
		record := &kgo.Record{Topic: "backfill", Value: []byte(value), Timestamp: time.Date(1971, 1, 1, 0, 0, 0, 0, time.UTC)}
		d.Must(client.ProduceSync(d.T.Context(), record).FirstErr())
	}

	d.Sluice(fmt.Sprint("topic alter backfill -c retention.ms=", centuryMs))
	d.Poll("the markers of the backfill", func() bool { return backfillMarkers(d) == len(d.Brokers) })
}

func backfillMarkers(d *deployment) (n int) {
	for _, b := range d.Brokers {
		markers, err := filepath.Glob(filepath.Join(b.DataDir(), "backfill-0", "*.backfill"))
		d.Must(err)
		n += len(markers)
	}
	return n
}

func checkBackfill(d *deployment) {
	d.Holds("backfill", 0, 10)
	d.same("markers of the backfill", backfillMarkers(d), len(d.Brokers))
}

func resumeBackfill(d *deployment) {
	d.Produce("backfill", 10, 20)
	d.Holds("backfill", 0, 20)
}

// writeOrdered deletes the first records, so that only the stored state shows that no producer is missing.
func writeOrdered(d *deployment) {
	d.Must(d.createTopic("ordered", 1))
	d.Produce("ordered", 0, 10)
	d.Sluice("topic trim ordered --to 5 --yes")
}

func checkOrdered(d *deployment) { d.Holds("ordered", 5, 10) }

func resumeOrdered(d *deployment) { d.KeepsOrder("ordered") }

func writeClientHistory(d *deployment) {
	for i := range d.Brokers {
		d.Poll("the file of the client history", func() bool { return len(d.Files(i+1, "clients.history")) == 1 })
	}
}

// checkClientHistory reads the log, because a broker that cannot read the file only warns and begins again.
func checkClientHistory(d *deployment) {
	for _, b := range d.Brokers {
		if strings.Contains(b.Output(), "failed to read the client history") {
			d.T.Fatalf("a broker could not read its client history:\n%s", b.Output())
		}
	}
}
