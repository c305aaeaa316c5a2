package memory

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/compat/suites/memory/largest"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// statusMB returns a size from /proc/PID/status.
func (b broker) statusMB(name string) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", b.PID()))
	_, rest, _ := strings.Cut(string(status), name+":")
	var kib int
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		b.t.Fatal("the broker is not running")
	}
	return kib << 10 / 1e6
}

// TestLookupOfLargeRecord measures one lookup on the leader and on the broker that forwards it.
func TestLookupOfLargeRecord(t *testing.T) {
	var brokers []broker
	for _, process := range cluster.StartSeveral(t, 3, capped(2048, "")) {
		brokers = append(brokers, broker{process, t, 2048})
	}
	value := largeValue()
	brokers[0].store(largest.Large, 1, kgo.NoCompression(), value, 1)
	topics, err := kadm.NewClient(brokers[0].client()).ListTopics(t.Context(), largest.Large)
	site.Must(t, cmp.Or(err, topics.Error()))
	node := topics[largest.Large].Partitions[0].Replicas[0]
	leader, asked := brokers[node-1], brokers[node%3]
	leader.Kill() // A new process has not held the record while it was produced.
	leader.Restart()
	site.Eventually(t, func() error {
		_, err := site.Get(asked.HTTP(), "/api/v1/topics/large/keys/k?from=1") // reads no record
		return err
	})
	before := []int{leader.statusMB("VmRSS"), asked.statusMB("VmRSS")}
	var a ask.Answer
	site.Eventually(t, func() error {
		text, err := site.Get(asked.HTTP(), "/api/v1/topics/large/keys/k")
		return cmp.Or(err, json.Unmarshal([]byte(text), &a))
	})
	if len(a.Records) != 1 || !bytes.Equal(a.Records[0].Value, value) {
		t.Error("the lookup did not return the value")
	}
	for i, b := range []broker{leader, asked} {
		grown := b.statusMB("VmHWM") - before[i]
		if t.Logf("the %s grew by %d MB", []string{"leader", "forwarding broker"}[i], grown); grown > 100 {
			t.Error("the lookup took more than 100 MB")
		}
	}
}

func TestKeyHistoryIsPaged(t *testing.T) {
	const versions, size = 30, 900_000
	b, address := startWithHTTP(t, 512)
	b.store(largest.History, 1, kgo.ZstdCompression(), bytes.Repeat([]byte("x"), size), versions)
	want := versions - 1
	for target := "limit=1000"; target != ""; {
		text, err := site.Get(address, "/api/v1/topics/history/keys/k?"+target)
		site.Must(t, err)
		var a ask.Answer
		if site.Must(t, json.Unmarshal([]byte(text), &a)); len(a.Records)*size > 8<<20 {
			t.Errorf("a response has %d records", len(a.Records))
		}
		for _, r := range a.Records {
			if int(r.ID.Offset) != want || len(r.Value) != size {
				t.Fatalf("got offset %d with %d bytes, want offset %d", r.ID.Offset, len(r.Value), want)
			}
			want--
		}
		if target = ""; a.Next != "" {
			target = "limit=1000&next=" + a.Next
		}
	}
	if want != -1 {
		t.Errorf("the history ends before offset %d", want)
	}

	// Pipelined lookups whose sum exceeds their pool must not wait for each other.
	finder := ask.New(b.client())
	inParallel(10, func() {
		if a, err := finder.Ask(t.Context(), ask.Query{Topic: largest.History, Value: []byte(largest.Key)}); err != nil || len(a.Records) == 0 {
			t.Errorf("pipelined lookup: %v", err)
		}
	})
	b.checkPeak()
}

func TestScrapeOfManyGroups(t *testing.T) {
	const partitions = 10
	b, address := startWithHTTP(t, 2048, fmt.Sprint("sluice.metrics.group.offsets=", manyGroups*partitions))
	b.commit(manyGroups, partitions)
	for range 2 {
		site.Eventually(t, func() error { // A scrape leaves out the groups if the coordinators are slow.
			text, err := site.Get(address, "/metrics")
			if n := strings.Count(text, "\nkafka_consumergroup_lag{"); err != nil || n != manyGroups*partitions {
				return fmt.Errorf("%d lags: %w", n, err)
			}
			return nil
		})
	}
	peak := b.statusMB("VmHWM")
	if t.Logf("peak resident size: %d MB", peak); peak > 300 {
		t.Error("the broker took more than 300 MB")
	}
}
