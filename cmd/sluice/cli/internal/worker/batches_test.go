package worker

import (
	"bytes"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/batch"
)

func TestBatchCacheDecodesEachBatchOnce(t *testing.T) {
	cache := make(batchCache)
	for partition := range int32(3 * cachedPartitions) {
		for _, value := range []string{"old", "new"} { // the same offset, as after a recovery
			builder := batch.NewBuilder(batch.BuilderOptions{Codec: batch.Gzip})
			builder.Add(batch.Record{Value: []byte(value)})
			raw, err := builder.Build()
			if err != nil {
				t.Fatal(err)
			}
			first := cache.decode("jobs", partition, raw).Records[0]
			if string(first.Value) != value || first.Partition != partition {
				t.Fatalf("got %q of partition %d, want %q of %d", first.Value, first.Partition, value, partition)
			}
			if cache.decode("jobs", partition, bytes.Clone(raw)).Records[0] != first || len(cache) > cachedPartitions {
				t.Fatalf("the batch was decoded again, or the cache has grown to %d partitions", len(cache))
			}
		}
	}
}
