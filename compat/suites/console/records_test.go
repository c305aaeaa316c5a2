package console

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// recordsOf parses an export.
func recordsOf(file document) (all []ask.Record) {
	for line := range strings.Lines(file.body) {
		var r ask.Record
		site.Must(file.t, json.Unmarshal([]byte(line), &r))
		all = append(all, r)
	}
	return all
}

// exported returns the records of a page and of all following pages.
func exported(d document) (all []ask.Record) {
	for ; ; d = d.follow("Next page") {
		all = append(all, recordsOf(d.follow("Export"))...)
		if d.link("Next page") == "" {
			return all
		}
	}
}

// TestPagingInBubble writes transactions with unordered timestamps, and pages through them in both directions.
func TestPagingInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startThree(t, 5)
		rng := rand.New(rand.NewPCG(1, 2))
		producer := c.Connect(kgo.TransactionalID("writer"), kgo.TransactionTimeout(10*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		want := map[string]*[5][]int64{"t?": {}, "t?uncommitted=on": {}, "t?filter=key='0'": {}, "view?": {}}
		for txn := range 13 {
			site.Must(t, producer.BeginTransaction())
			var batch []*kgo.Record
			for range 25 {
				batch = append(batch, &kgo.Record{
					Topic: "t", Partition: rng.Int32N(4), Key: fmt.Append(nil, rng.IntN(8)), Timestamp: time.Now().Add(-time.Duration(rng.Int64N(1e12))),
				})
			}
			site.Must(t, producer.ProduceSync(t.Context(), batch...).FirstErr())
			commit := txn%3 != 0
			if txn < 12 { // The last one stays open.
				site.Must(t, producer.EndTransaction(t.Context(), kgo.TransactionEndTry(commit)))
			}
			for _, r := range batch {
				for query, byPartition := range want {
					if query == "t?uncommitted=on" || commit && (query == "t?" || r.Key[0] == '0') {
						byPartition[r.Partition] = append(byPartition[r.Partition], r.Offset)
					}
				}
			}
		}
		s.post("/topics/t/view", "name=view", "filter=key = '0'").want(200)
		for query, byPartition := range want {
			for _, from := range []string{"", "oldest"} {
				var got [5][]int64
				for _, r := range exported(s.get(fmt.Sprintf("/topics/%s&from=%s&limit=%d", query, from, 2+len(byPartition[0])/3))) {
					got[r.ID.Partition] = append(got[r.ID.Partition], int64(r.ID.Offset))
				}
				for p := range got {
					if from == "" {
						slices.Reverse(got[p])
					}
					if !slices.Equal(got[p], byPartition[p]) {
						t.Errorf("%s from %q, partition %d: got %v, want %v", query, from, p, got[p], byPartition[p])
					}
				}
			}
		}
		s.get("/topics/t?uncommitted=on").want(200, "abort marker", "commit marker")
		s.get("/topics/t/record?partition=0&offset=0").want(200, "hidden from read_committed")
		s.get("/topics/t").want(200, "An open transaction hides")
		s.get("/transactions").follow("Abort").submit().want(200, "Aborted")
		if producer.EndTransaction(t.Context(), kgo.TryCommit) == nil {
			t.Error("the aborted transaction was committed")
		}
	})
}

func TestLargeAndManyRecordsInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startSingle(t)
		c.Sluice("topic create large -p 1")
		c.Sluice("topic create many -p 1")
		value := bytes.Repeat([]byte("x"), 900_000)
		var all []*kgo.Record
		for i := range 50_000 {
			if all = append(all, &kgo.Record{Topic: "many", Value: fmt.Append(nil, "v", i)}); i < 12 {
				all = append(all, &kgo.Record{Topic: "large", Value: value})
			}
		}
		site.Must(t, c.Connect().ProduceSync(t.Context(), all...).FirstErr())
		first := s.get("/topics/large").want(200, " 9 records", "truncated")
		if n := len(exported(first)); n != 12 || len(first.body) > 200_000 || first.follow("Download value").body != string(value) {
			t.Errorf("%d records, a page of %d bytes, or a wrong download", n, len(first.body))
		}
		if found := exported(s.get("/topics/many?filter=value='v3'")); len(found) != 1 {
			t.Errorf("found %d records", len(found))
		}
		s.get("/topics/many?from=offset&offset=-2").want(200, " 2 records", "v49998")
		s.get("/topics/many?from=time&time=2020-01-01+00:00:00.000").want(200, "v0 ")
		s.post("/topics/many/tail", "after=0-49000").want(200, "v49999", "Skipped 800 offsets")
		for _, query := range []string{"filter=key=", "limit=501", "from=time&time=noon", "from=offset", "cursor=1", "partition=x"} {
			s.get("/topics/many?"+query).want(400, "Invalid input")
		}
		s.get("/topics/many?partition=1").want(404)
		s.get("/topics/many/record?offset=50000").want(404)
		s.get("/topics/mann").want(404, `"many"`)
	})
}

func TestOfflinePartitionInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startThree(t, 1)
		s.post("/topics-new", "name=single", "partitions=3", "replicas=1").want(200)
		for p := range 3 {
			s.post("/topics/single/produce", "key=k", fmt.Sprint("partition=", p)).want(200)
		}
		s.post("/groups/seek?name=g", "to=start", "topic=single").submit().want(200)
		c.Brokers[2].Kill()
		s.await("/topics/single", "Partitions without a leader", " 2 records")
		s.await("/topics", "single offline")
		s.await("/topics/single/lookup?key=k", "may be incomplete").lacks(">latest<")
		s.await("/groups/detail?name=g", "without unavailable partitions")
	})
}

func TestCompactedTopicInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startSingle(t, "log.cleaner.backoff.ms=50")
		client := c.Connect()
		s.post("/topics-new", "name=t", "policy=compact", "settings=segment.ms=50ms\nmin.cleanable.dirty.ratio=0").want(200)
		s.get("/topics/t").want(200, "Delete").lacks("Purge")
		all := []*kgo.Record{{Topic: "t", Key: []byte("first"), Value: []byte("v")}}
		for range 5000 {
			all = append(all, &kgo.Record{Topic: "t", Key: []byte("k"), Value: []byte("v")})
		}
		site.Must(t, client.ProduceSync(t.Context(), all...).FirstErr())
		eventually(t, func() string {
			s.post("/topics/t/produce", "key=roll", "tombstone=on").want(200, "roll tombstone")
			return s.get("/topics/t/record?offset=4999").text()
		}, "compaction may have removed it")
		for _, from := range []string{"", "oldest"} {
			found := exported(s.get("/topics/t?limit=1&filter=value='v'&from=" + from))
			if len(found) != 2 || found[0].ID.Offset+found[1].ID.Offset != 5000 {
				t.Errorf("from %q: got %+v, want offsets 0 and 5000", from, found)
			}
		}
	})
}
