package load

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestBacklogKeepsOnlyUnacknowledgedRecords(t *testing.T) {
	var b backlog
	start := time.Now()
	for i := range 10_000 {
		c := b.begin(start.Add(time.Duration(i) * time.Second))
		if i == 1000 || i == 9000 {
			c.unacknowledged.Add(3)
		}
	}

	var got Result
	b.addTo(&got, start.Add(10_000*time.Second))
	if want := (Result{Outstanding: 6, OldestOutstanding: 9000 * time.Second}); got != want || len(b.cohorts) > 16 {
		t.Errorf("got %+v in %d cohorts, want %+v", got, len(b.cohorts), want)
	}
}

func TestRemainderAgesFromThePartitionsLastRecord(t *testing.T) {
	start := time.Now()
	rest := remainder{0: {end: 10, since: start}, 1: {end: 10, since: start}}
	partitions := []kgo.FetchPartition{
		{Partition: 0, Records: []*kgo.Record{{Offset: 9}}},
		{Partition: 1, Records: []*kgo.Record{{Offset: 3}}},
		{Partition: 2, Records: []*kgo.Record{{Offset: 0}}}, // It was empty at the start.
	}
	rest.advance(kgo.Fetches{{Topics: []kgo.FetchTopic{{Partitions: partitions}}}}, start.Add(time.Second))

	var got Result
	rest.addTo(&got, start.Add(5*time.Second))
	if want := (Result{Outstanding: 6, OldestOutstanding: 4 * time.Second}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
