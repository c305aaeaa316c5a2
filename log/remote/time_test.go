package remote_test

import (
	"math/rand/v2"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/internal/reader"
	"github.com/sluicelog/sluice/log/remote"
)

// TestLargestTimestampAfterEveryLogStart compares with a scan, for logs that are local, remote and both.
func TestLargestTimestampAfterEveryLogStart(t *testing.T) {
	for seed := range uint64(40) {
		withRig(t, 8<<20, func(r *rig) {
			rng, p := rand.New(rand.NewPCG(seed, 0)), r.partition(0)
			var times []int64
			bounds := []kafkaproto.Offset{0}
			for range 4 {
				var object []batch.Batch
				for range 1 + rng.IntN(4) {
					b := batch.NewBuilder(batch.BuilderOptions{BaseOffset: kafkaproto.Offset(len(times))})
					for range 1 + rng.IntN(4) {
						times = append(times, rng.Int64N(5+int64(seed)))
						b.Add(batch.Record{Timestamp: times[len(times)-1]})
					}
					object, bounds = append(object, must(b.Build())), append(bounds, kafkaproto.Offset(len(times)))
				}
				p.upload(remote.Input{ChunkBytes: 200}, object)
			}
			p.keepLocal(bounds[rng.IntN(len(bounds))*int(min(seed%3, 1))])
			for start := range kafkaproto.Offset(len(times)) {
				p.Start.Store(int64(start))
				for _, limit := range []kafkaproto.Offset{p.manifest.End, bounds[rng.IntN(len(bounds))]} {
					var want reader.TimedOffset
					for off := start; off < limit; off++ {
						if !want.Found || times[off] > want.Timestamp {
							want = reader.TimedOffset{Offset: off, Timestamp: times[off], Found: true}
						}
					}
					if got, err := settled(func() (reader.TimedOffset, error) { return p.MaxTimestamp(t.Context(), limit) }); err != nil || got != want {
						r.Fatalf("seed %d, offsets %d to %d of %v: %+v, %v; want %+v", seed, start, limit, times, got, err, want)
					}
				}
			}
		})
	}
}
