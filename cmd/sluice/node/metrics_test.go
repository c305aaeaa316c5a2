package node

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// scraped are the series of all brokers that run, summed, and those of one by "N series".
func scraped(t *testing.T, nodes []*Node) map[string]float64 {
	t.Helper()
	c := httpClient()
	sums := make(map[string]float64)
	for _, n := range nodes {
		if n == nil {
			continue
		}
		resp, err := c.Get("http://" + n.HTTPAddrs()[0].String() + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			series, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			if v, err := strconv.ParseFloat(value, 64); err == nil && !strings.HasPrefix(line, "#") {
				sums[series] += v
				sums[fmt.Sprint(n.controller.NodeID(), " ", series)] = v
			}
		}
	}
	return sums
}

// becomes scrapes until the series have these values, and some others these or higher ones.
func becomes(t *testing.T, nodes []*Node, want, least map[string]float64) map[string]float64 {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		got, wrong := scraped(t, nodes), ""
		for series, v := range want {
			if have, ok := got[series]; !ok || have != v {
				wrong += fmt.Sprintf("%s is %v (%v), want %v\n", series, have, ok, v)
			}
		}
		for series, v := range least {
			if have := got[series]; have < v {
				wrong += fmt.Sprintf("%s is %v, want %v at least\n", series, have, v)
			}
		}
		if wrong == "" {
			return got
		}
		if time.Now().After(deadline) {
			t.Fatal(wrong)
		}
	}
}

// TestClusterMetrics: sums over the brokers are those of the cluster, while all are there, while one is away,
// and when it is back.
func TestClusterMetrics(t *testing.T) {
	isolated(t, func(t *testing.T) {
		files := kafkaFiles(t, "localhost", "controller.quorum.voters")
		for i := range files {
			files[i] += "offsets.topic.num.partitions=4\n"
		}
		nodes, _ := fromFiles(t, files)
		replicate(t, nodes)
		const manager, controller = "kafka_server_replicamanager_", "kafka_controller_kafkacontroller_"
		const partition = `{partition="0",topic="t"}`
		well := map[string]float64{
			controller + "activecontrollercount": 1, controller + "activebrokercount": 3, controller + "offlinepartitionscount": 0,
			controller + "globalpartitioncount": 3, "kafka_brokers": 3, `kafka_topic_partitions{topic="t"}`: 3,
			manager + "partitioncount": 9, manager + "leadercount": 3, manager + "underreplicatedpartitions": 0,
			manager + "offlinereplicacount": 0, manager + "reassigningpartitions": 0,
			"kafka_topic_partition_in_sync_replica" + partition: 3, "kafka_topic_partition_replicas" + partition: 3,
			"kafka_cluster_partition_underreplicated" + partition: 0, `1 sluice_peer_up{node="3"}`: 1,
		}
		becomes(t, nodes, well, map[string]float64{
			"kafka_controller_controllerstats_leaderelectionrateandtimems_count": 4, // of 3 partitions and the metadata
			"kafka_server_brokertopicmetrics_replicationbytesin_total":           1,
			`2 sluice_peer_sent_bytes_total{node="3"}`:                           1,
		})

		gone := nodes[2]
		nodes[2] = nil
		stop(t, gone)
		for range 20 {
			produce(t, nodes)
		}
		becomes(t, nodes, map[string]float64{
			manager + "partitioncount": 6, manager + "leadercount": 3, manager + "underreplicatedpartitions": 3,
			manager + "underminisrpartitioncount": 0, "kafka_topic_partition_in_sync_replica" + partition: 2,
			"kafka_cluster_partition_underreplicated" + partition: 1, controller + "activecontrollercount": 1,
			controller + "offlinepartitionscount": 0, `1 sluice_peer_up{node="3"}`: 0,
			`1 sluice_peer_up{node="2"}`: 1,
		}, map[string]float64{ // who leads since does not know what the stopped one had before, and counts that, too
			`sluice_peer_lag_records{node="3"}`: 20, manager + "isrshrinks_total": 3, `sluice_peer_lag_bytes{node="3"}`: 20 * 60})

		var err error
		if nodes[2], err = fromFile(t.Context(), t, gone.o.Dir, files[2], io.Discard); err != nil {
			t.Fatal(err)
		}
		well[`sluice_peer_lag_records{node="3"}`], well[`sluice_peer_lag_seconds{node="3"}`] = 0, 0
		becomes(t, nodes, well, map[string]float64{manager + "isrexpands_total": 3})
		lagElsewhere(t, nodes)
	})
}

// lagElsewhere: a group's coordinator tells its lag also of partitions that are on other brokers alone.
func lagElsewhere(t *testing.T, nodes []*Node) {
	cl := client(t, nodes)
	defer cl.Close()
	adm := kadm.NewClient(cl)
	if _, err := adm.CreateTopic(t.Context(), 3, 1, nil, "single"); err != nil {
		t.Fatal(err)
	}
	var offsets kadm.Offsets
	want := make(map[string]float64)
	var records []*kgo.Record
	for p := range int32(3) {
		offsets.AddOffset("single", p, 1, -1)
		want[fmt.Sprintf(`kafka_consumergroup_lag{consumergroup="g",partition="%d",topic="single"}`, p)] = float64(p)
		for range p + 1 {
			records = append(records, &kgo.Record{Topic: "single", Partition: p, Timestamp: time.Now().Add(-time.Hour)})
		}
	}
	manual, err := kgo.NewClient(append(cl.Opts(), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		t.Fatal(err)
	}
	defer manual.Close()
	if err := manual.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := adm.CommitAllOffsets(t.Context(), "g", offsets); err != nil {
		t.Fatal(err)
	}
	got := becomes(t, nodes, want, nil)
	for p := range 3 {
		age := got[fmt.Sprintf(`kafka_consumergroup_lag_seconds{consumergroup="g",partition="%d",topic="single"}`, p)]
		if p == 0 && age != 0 || p > 0 && (age < 3600 || age > 3700) {
			t.Errorf("partition %d is %v s behind", p, age)
		}
	}
}
