package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var codecs = map[string]kgo.CompressionCodec{
	"": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// compressed returns the loads that make both brokers decompress and validate every batch. The
// batch sizes are the defaults of the Java client and of franz-go. CPU is per GB of uncompressed values.
func compressed() []benchCase {
	var all []benchCase
	for _, codec := range []string{"lz4", "zstd"} {
		for _, kib := range []int{16, 976} {
			load := loadOptions{
				Kind: "produce", Partitions: 6, Size: 1024, Codec: codec, BatchBytes: kib << 10,
				Linger: 5 * time.Millisecond, Warm: 2 * time.Second, Spell: 8 * time.Second,
			}
			name := fmt.Sprintf("produce 1 KiB JSON, %s, batches up to %d KiB, 6 partitions", codec, kib)
			for _, ours := range []mode{strict, relaxed} {
				all = append(all, benchCase{name, 1, ours, unsynced, load, []line{rate, cpu.atMost(0.7)}})
			}
		}
	}
	return all
}

// jsonValues returns distinct order documents, padded to size bytes. Their number is a prime larger
// than a batch, so that no batch repeats a value under round-robin partitioning.
func jsonValues(size int) [][]byte {
	const count, longestItem = 8191, 90
	random := rand.New(rand.NewPCG(1, 2))
	states := []string{"created", "paid", "packed", "shipped", "delivered", "returned"}
	all := make([][]byte, count)
	for i := range all {
		v := fmt.Appendf(nil, `{"order":"%016x","customer":%d,"time":%d,"items":[`,
			random.Uint64(), random.IntN(1e6), 1_700_000_000_000+int64(i)*37)
		for comma := ""; len(v)+longestItem < size; comma = "," {
			v = fmt.Appendf(v, `%s{"sku":"SKU-%05d","quantity":%d,"price":%d.99,"status":%q}`,
				comma, random.IntN(20_000), 1+random.IntN(5), random.IntN(200), states[random.IntN(len(states))])
		}
		v = append(v, "]}"...)
		all[i] = append(v, strings.Repeat(" ", max(size-len(v), 0))...)
	}
	return all
}
