package main

import (
	"bytes"
	"fmt"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/batch/batchtest"
)

// compressedBatches returns the values as franz-go compresses them, in batches of the given size.
func compressedBatches(b *testing.B, codec string, values [][]byte, records int) (all []batch.Batch) {
	compressor, err := kgo.DefaultCompressor(codecs[codec])
	if err != nil {
		b.Fatal(err)
	}
	for ; len(values) >= records; values = values[records:] {
		builder := batch.NewBuilder(batch.BuilderOptions{})
		for _, v := range values[:records] {
			builder.Add(batch.Record{Value: v})
		}
		plain, err := builder.Build()
		if err != nil {
			b.Fatal(err)
		}
		payload, used := compressor.Compress(new(bytes.Buffer), plain.Payload())
		all = append(all, batchtest.Wrap(batch.Codec(used), plain.Count(), payload))
	}
	return all
}

// BenchmarkValidateJSON measures the validation of the compressed loads, per uncompressed byte.
func BenchmarkValidateJSON(b *testing.B) {
	const size = 1024
	values := jsonValues(size)
	check := batch.Check{
		NowMs: batchtest.Timestamp, BeforeMaxMs: math.MaxInt64, Version: 11,
		Compression: batch.CompressionPolicy{Producer: true},
	}
	for _, codec := range []string{"gzip", "snappy", "lz4", "zstd"} {
		for _, records := range []int{15, 900} {
			b.Run(fmt.Sprintf("%s/%d", codec, records), func(b *testing.B) {
				batches := compressedBatches(b, codec, values, records)
				b.SetBytes(int64(records * size))
				b.ReportAllocs()
				for i := 0; b.Loop(); i++ {
					if _, _, err := batch.Admit(batches[i%len(batches)], check); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(records*size)/float64(len(batches[0])), "ratio")
			})
		}
	}
}
