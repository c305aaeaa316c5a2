package memory

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/batch/batchtest"
)

// TestMillionsOfHeaders takes a batch of 2 KB through the key indexer, the cleaner and ListOffsets.
// It then restarts the broker with the same limit, and with one too low to decode the batch.
func TestMillionsOfHeaders(t *testing.T) {
	b, headers := start(t, 512, ""), batchtest.ManyHeaders(30<<20)
	b.create("indexed", 1, "index.keys=key,header:h")
	b.create("compacted", 1, "cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0")
	b.produce("indexed", headers, nil)
	b.produce("compacted", batchtest.LargeValue(1), nil)
	b.produce("compacted", headers, nil)
	producer := b.client()
	for deadline := time.Now().Add(patience); b.firstBatch("compacted").BaseOffset() == 0; time.Sleep(100 * time.Millisecond) {
		err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "compacted", Key: []byte("roll")}).FirstErr()
		if err != nil || time.Now().After(deadline) {
			t.Fatalf("the log was not compacted: %v", err)
		}
	}
	for _, limit := range []int{512, 128} {
		b.checkPeak()
		b.Kill()
		b = start(t, limit, b.Dir())
		for _, topic := range []string{"indexed", "compacted"} {
			if !bytes.Equal(b.firstBatch(topic).Payload(), headers.Payload()) {
				t.Errorf("%s: the fetched batch differs from the produced one", topic)
			}
		}
		b.searchByTime("indexed")
		// A lookup must not claim that a key is absent from a batch that it could not decode.
		if found, err := ask.New(b.client()).Exists(t.Context(), "indexed", []byte("absent")); found || (err == nil) != (limit == 512) {
			t.Errorf("lookup with a limit of %d MiB: %v, %v", limit, found, err)
		}
	}
	b.produce("indexed", headers, kerr.MessageTooLarge)
	b.checkPeak()
}

func TestConcurrentDecompression(t *testing.T) {
	b, large := start(t, 512, ""), batchtest.LargeValue(60<<20)
	b.create("t", 1)
	inParallel(10, func() { b.produce("t", large, nil) })
	inParallel(60, func() {
		b.searchByTime("t")
		b.produce("t", batchtest.LargeValue(2e9), kerr.MessageTooLarge)
	})
	b.checkPeak()
}

func TestRequestsWithManyElements(t *testing.T) {
	b := start(t, 256, "")
	keys := func(n int) []byte {
		return encode(&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: make([]string, n)})
	}
	tagged, manyTags := kmsg.MetadataRequestTopic{Topic: new("")}, &kmsg.MetadataRequest{Version: 9}
	tagged.UnknownTags.Set(9, nil)
	for tag := range uint32(20_000) {
		manyTags.UnknownTags.Set(tag, nil)
	}
	for name, frame := range map[string][]byte{
		"more elements than Kafka allows":    keys(4 << 20),
		"more elements than the limit holds": keys(999_999),
		"too many tags":                      encode(manyTags),
		"a tag on every element": encode(&kmsg.MetadataRequest{
			Version: 9, Topics: slices.Repeat([]kmsg.MetadataRequestTopic{tagged}, 999_999),
		}),
	} {
		if _, err := b.exchange(frame); !errors.Is(err, io.EOF) {
			t.Errorf("%s: got %v, want a closed connection", name, err)
		}
	}
	allowed := keys(50_000)
	inParallel(40, func() {
		if _, err := b.exchange(allowed); err != nil {
			t.Errorf("request within the limit: %v", err)
		}
	})
	b.checkPeak()
}

func TestValidationSettings(t *testing.T) {
	b := start(t, 1024, "")
	b.create("default", 1)
	b.create("trusting", 1, "sluice.compression.validate=false")
	b.create("short", 1, "max.decompressed.message.bytes=1000")
	b.create("long", 1, "max.message.bytes=5000000")
	miscounted := batchtest.Wrap(batch.Zstd, 2, batchtest.LargeValue(100).Payload())
	b.produce("default", miscounted, kerr.InvalidRecord)
	b.produce("trusting", miscounted, nil)
	b.produce("trusting", batchtest.Wrap(batch.Gzip, 1, []byte(strings.Repeat("noise", 9))), kerr.InvalidRecord)
	b.produce("short", batchtest.LargeValue(2000), kerr.InvalidRecord)
	b.produce("default", batchtest.LargeValue(70<<20), kerr.MessageTooLarge)
	b.produce("long", batchtest.LargeValue(70<<20), nil)
}

// TestLargeRecords replicates a record of 20 MB in each codec to three brokers and reads it back.
func TestLargeRecords(t *testing.T) {
	const limit = 384
	var brokers []broker
	for _, process := range cluster.StartSeveral(t, 3, capped(limit, "")) {
		brokers = append(brokers, broker{process, t, limit})
	}
	b := brokers[0]
	b.create("t", 3, "max.message.bytes=21000000", "index.keys=key")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	value := make([]byte, 20e6)
	rand.NewChaCha8([32]byte{}).Read(value[:1e6])
	consumer := b.client(kgo.ConsumeTopics("t"))
	for i, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		producer := b.client(kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(21e6))
		if err := producer.ProduceSync(ctx, &kgo.Record{Topic: "t", Key: []byte("k"), Value: value}).FirstErr(); err != nil {
			t.Fatalf("%v: %v", batch.Codec(i), err)
		}
		if got := consumer.PollFetches(ctx); got.NumRecords() != 1 || !bytes.Equal(got.Records()[0].Value, value) {
			t.Fatalf("%v: the consumer did not get the record: %v", batch.Codec(i), got.Err())
		}
	}
	for _, b := range brokers {
		b.checkPeak()
	}
}

func TestConcurrentReadsOfLargeBatch(t *testing.T) {
	b := start(t, 256, "")
	b.create("t", 1, "max.message.bytes=21000000")
	builder := batch.NewBuilder(batch.BuilderOptions{})
	builder.Add(batch.Record{Timestamp: batchtest.Timestamp, Value: make([]byte, 20e6)})
	large, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	b.produce("t", large, nil)
	inParallel(60, func() { b.searchByTime("t") })
	b.checkPeak()
}
