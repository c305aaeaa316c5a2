package node

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// crossRackRecord is so large that heartbeats, metadata and headers are less than half of it.
const crossRackRecord = 900_000

// recordsAcross returns how often the record has crossed to each rack, by the metrics of all brokers.
func (r *racked) recordsAcross(traffic string) map[string]int {
	r.t.Helper()
	copies := make(map[string]int)
	for series, sent := range scraped(r.t, r.nodes) {
		labels, isOurs := strings.CutPrefix(series, `sluice_cross_rack_bytes_total{rack="`)
		if rack, matches := strings.CutSuffix(labels, `",traffic="`+traffic+`"}`); isOurs && matches {
			copies[rack] = int(sent / crossRackRecord)
		}
	}
	return copies
}

func TestCrossRackBytes(t *testing.T) {
	for _, fromFollowers := range []bool{false, true} {
		t.Run(fmt.Sprint("follower fetching ", fromFollowers), func(t *testing.T) {
			isolated(t, func(t *testing.T) { checkCrossRackBytes(t, fromFollowers) })
		})
	}
}

func checkCrossRackBytes(t *testing.T, fromFollowers bool) {
	files := kafkaFiles(t, "localhost", "controller.quorum.voters")
	for i := range files {
		files[i] += fmt.Sprintf("broker.rack=rack%d\n", i+1)
		if fromFollowers {
			files[i] += "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector\n"
		}
	}
	r := &racked{t: t}
	r.nodes, _ = fromFiles(t, files)
	r.seed = r.nodes[0].Addrs()["PLAINTEXT"].String()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	producer := r.client(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	admin := kadm.NewClient(producer)
	if _, err := admin.CreateTopic(ctx, 1, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	for _, size := range []int{1, 1, crossRackRecord} {
		if err := producer.ProduceSync(ctx, kgo.SliceRecord(make([]byte, size))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for !r.look(admin) { // It fails the test once ctx has ended.
		time.Sleep(20 * time.Millisecond)
	}

	rackOf := func(id int32) string { return fmt.Sprint("rack", id) }
	want := map[string]int{rackOf(r.leader): 0, rackOf(r.follower): 1, rackOf(r.other): 1}
	if got := r.recordsAcross("replication"); !maps.Equal(got, want) {
		t.Errorf("replication: got %v, want %v", got, want)
	}

	for _, rack := range []string{"", rackOf(r.leader), rackOf(r.follower), "moon", "mars"} {
		consumer := r.client(kgo.ConsumeTopics("t"), kgo.Rack(rack))
		for read := 0; read < 3; {
			fetches := consumer.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				t.Fatal(err)
			}
			read += fetches.NumRecords()
		}
	}

	want = map[string]int{rackOf(r.follower): 1, "other": 2}
	if fromFollowers {
		want[rackOf(r.follower)] = 0
	}
	if got := r.recordsAcross("consumer"); !maps.Equal(got, want) {
		t.Errorf("consumers: got %v, want %v", got, want)
	}
}
