package store

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/batch/batchtest"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

func TestTombstoneOutlivesOversizedBatch(t *testing.T) {
	for size, wantKept := range map[int]bool{10: false, batch.ReadLimit(): true} {
		clk := clock.NewManual(testStart)
		s := openStore(t, testOptions(t, vfs.Memory(), clk))
		cfg := compactConfig
		cfg.SegmentBytes = 1 << 20
		l := openLog(t, s, 1, cfg)
		appendTo(t, l, batchtest.LargeValue(size))
		tombstone := batch.NewBuilder(batch.BuilderOptions{})
		tombstone.Add(batch.Record{Timestamp: testStart.UnixMilli(), Key: []byte("k")})
		at := appendTo(t, l, must(tombstone.Build())).BaseOffset
		for range 3 {
			appendTo(t, l, keyed(clock.Millis(clk.Now()), "other", []string{string(make([]byte, 20_000))}))
			if err := l.Roll(); err != nil {
				t.Fatal(err)
			}
			commitAll(t, l)
			settle(s)
			s.cleaner.CleanFilthiest()
			clk.Advance(cfg.DeleteRetention + time.Hour)
		}
		if kept := rawBatch(t, l, at).BaseOffset() == at; kept != wantKept {
			t.Errorf("after a value of %d bytes: tombstone kept = %v", size, kept)
		}
		closeStore(t, s)
	}
}

func TestDumpQuotesHeaderKeys(t *testing.T) {
	r := batch.Record{Headers: []batch.RecordHeader{{Key: "plain"}, {Key: "a\nb"}, {Key: "c,d"}}}
	if got, want := headerKeys(&r), `plain,"a\nb","c,d"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
