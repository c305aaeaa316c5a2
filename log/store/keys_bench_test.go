package store

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// benchKeys is how many keys BenchmarkLookup has in its ten segments, unless SLUICE_BENCH_KEYS says another.
const benchKeys = 500_000

func benchKey(n int) []byte { return fmt.Appendf(nil, "customer-%d", n) }

// keyedLog fills ten segments with keys that are all different, in batches of 100 records of 100 bytes.
func keyedLog(b *testing.B, keys int) *Log {
	s := openStore(b, Options{FS: vfs.OS(), Dir: b.TempDir(), Clock: clock.System, Keys: KeyOptions{BytesPerSec: -1}})
	b.Cleanup(func() { closeStore(b, s) })
	l := openLog(b, s, 1, Config{Keys: []keyindex.Field{keyindex.Key}})
	value, build := make([]byte, 100), batch.NewBuilder(batch.BuilderOptions{})
	for i := range keys {
		build.Add(batch.Record{Timestamp: 1_700_000_000_000, Key: benchKey(i), Value: value})
		if (i+1)%100 > 0 {
			continue
		}
		appendTo(b, l, must(build.Build()))
		build.Reset(batch.BuilderOptions{})
		if (i+1)%(keys/10) == 0 {
			if err := l.Roll(); err != nil {
				b.Fatal(err)
			}
			commitAll(b, l)
		}
	}
	for !l.allKeyed() {
		time.Sleep(10 * time.Millisecond)
		settle(s)
	}
	return l
}

// allKeyed reports whether all but the active segment have their indexes.
func (l *Log) allKeyed() bool {
	segs := l.list.Local()
	return !slices.ContainsFunc(segs[:len(segs)-1], func(seg *segment.Segment) bool {
		k, err := seg.KeyIndex()
		return err != nil || k == nil
	})
}

// BenchmarkLookup finds the newest record of a key in ten segments, the batch read and compared, and finds out
// that a key is nowhere. It reports quantiles, and the size of the indexes.
func BenchmarkLookup(b *testing.B) {
	keys := benchKeys
	if n, err := strconv.Atoi(os.Getenv("SLUICE_BENCH_KEYS")); err == nil {
		keys = n
	}
	l := keyedLog(b, keys)
	size := int64(0)
	for _, seg := range l.list.Local() {
		if st, err := os.Stat(seg.Path()[:len(seg.Path())-len(".log")] + ".keyindex"); err == nil {
			size += st.Size()
		}
	}
	b.Logf("%d keys: %.2f bytes a key", keys, float64(size)/float64(keys))
	random := rand.New(rand.NewPCG(1, 2))
	for _, c := range []struct {
		name  string
		first int
	}{{"present", 0}, {"absent", keys}} {
		b.Run(c.name, func(b *testing.B) {
			var took []time.Duration
			b.ReportAllocs()
			for b.Loop() {
				q := lookup.Question{Field: keyindex.Key, Value: benchKey(c.first + random.IntN(keys)), Limit: 1, MaxBytes: 1 << 20}
				begun := time.Now()
				f, err := l.FindRecords(l.HighWatermark(), q)
				took = append(took, time.Since(begun))
				if err != nil || len(f.Records) != 1-c.first/keys || len(f.Scanned) > 0 {
					b.Fatalf("%+v, %v", f, err)
				}
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2].Nanoseconds())/1e3, "p50-µs")
			b.ReportMetric(float64(took[len(took)*99/100].Nanoseconds())/1e3, "p99-µs")
		})
	}
}

// BenchmarkLookupActive finds keys in an active segment, each time after a batch of 100 records has been written to it.
func BenchmarkLookupActive(b *testing.B) {
	s := openStore(b, Options{FS: vfs.OS(), Dir: b.TempDir(), Clock: clock.System})
	defer closeStore(b, s)
	l := openLog(b, s, 1, Config{Keys: []keyindex.Field{keyindex.Key}})
	value, build, keys := make([]byte, 100), batch.NewBuilder(batch.BuilderOptions{}), 0
	write := func() {
		build.Reset(batch.BuilderOptions{})
		for range 100 {
			build.Add(batch.Record{Timestamp: 1_700_000_000_000, Key: benchKey(keys), Value: value})
			keys++
		}
		appendTo(b, l, must(build.Build()))
		l.Commit(l.EndOffset())
	}
	for keys < 4*benchKeys {
		write()
	}
	random := rand.New(rand.NewPCG(1, 2))
	for _, present := range []bool{true, false} {
		b.Run(map[bool]string{true: "present", false: "absent"}[present], func(b *testing.B) {
			var took []time.Duration
			for b.Loop() {
				write()
				q := lookup.Question{Field: keyindex.Key, Value: benchKey(random.IntN(keys)), Limit: 1, MaxBytes: 1 << 20}
				if !present {
					q.Value = benchKey(-keys)
				}
				begun := time.Now()
				f, err := l.FindRecords(l.HighWatermark(), q)
				took = append(took, time.Since(begun))
				if err != nil || (len(f.Records) == 1) != present || len(f.Scanned) > 1 ||
					len(f.Scanned) == 1 && f.Scanned[0].To-f.Scanned[0].From > 100 { // the newest batch may not be indexed yet
					b.Fatalf("%+v, %v", f, err)
				}
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2].Nanoseconds())/1e3, "p50-µs")
			b.ReportMetric(float64(took[len(took)*99/100].Nanoseconds())/1e3, "p99-µs")
		})
	}
}
