package memory

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/cluster"
	"github.com/sluicelog/sluice/compat/internal/site"
	"github.com/sluicelog/sluice/compat/memory/largest"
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

// TestLookupOfLargeRecord measures one lookup on freshly started brokers, including the brokers that it passes.
func TestLookupOfLargeRecord(t *testing.T) {
	var brokers []broker
	processes := cluster.StartSeveral(t, 3, capped(2048, ""))
	for _, process := range processes {
		brokers = append(brokers, broker{process, t, 2048})
	}
	value := largeValue()
	brokers[0].store(largest.Large, 1, kgo.NoCompression(), value, 1)
	for _, asked := range brokers[:2] { // At least one is not the leader.
		for _, b := range brokers {
			b.Kill()
		}
		cluster.StartAll(t, processes)
		site.Eventually(t, func() error {
			_, err := site.Get(asked.HTTP(), "/api/v1/topics/large/keys/k?from=1")
			return err
		})
		var before []int
		for _, b := range brokers {
			before = append(before, b.statusMB("VmRSS"))
		}
		text, err := site.Get(asked.HTTP(), "/api/v1/topics/large/keys/k")
		site.Must(t, err)
		var a ask.Answer
		if err := json.Unmarshal([]byte(text), &a); err != nil || len(a.Records) != 1 || !bytes.Equal(a.Records[0].Value, value) {
			t.Fatalf("got %.200s: %v", text, err)
		}
		for i, b := range brokers {
			grown := b.statusMB("VmHWM") - before[i]
			if t.Logf("broker %d grew by %d MB", i+1, grown); grown > 100 {
				t.Error("the lookup took more than 100 MB")
			}
		}
	}
}

func TestKeyHistoryIsPaged(t *testing.T) {
	const versions, size = 30, 900_000
	b := start(t, 512, "")
	b.store(largest.History, 1, kgo.ZstdCompression(), bytes.Repeat([]byte("x"), size), versions)
	want := versions - 1
	for target := "limit=1000"; target != ""; {
		text, err := site.Get(b.HTTP(), "/api/v1/topics/history/keys/k?"+target)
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
	inParallel(16, func() {
		if a, err := finder.Ask(t.Context(), ask.Query{Topic: largest.History, Value: []byte(largest.Key)}); err != nil || len(a.Records) == 0 {
			t.Errorf("pipelined lookup: %v", err)
		}
	})
	b.checkPeak()
}

func TestScrapeOfManyGroups(t *testing.T) {
	const partitions = 10
	b := start(t, 2048, "")
	b.commit(manyGroups, partitions)
	for range 2 {
		site.Eventually(t, func() error { // A scrape leaves out the groups if the coordinators are slow.
			text, err := site.Get(b.HTTP(), "/metrics")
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
