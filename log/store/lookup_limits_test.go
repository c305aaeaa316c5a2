package store

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/batch/batchtest"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/vfs"
)

func lookupLog(t *testing.T, batches ...batch.Batch) *Log {
	s := openStore(t, testOptions(t, vfs.Memory(), clock.NewManual(testStart)))
	t.Cleanup(func() { s.Close() })
	l := openLog(t, s, 1, Config{})
	for _, b := range batches {
		appendTo(t, l, b.Clone())
	}
	commitAll(t, l)
	return l
}

func lookupOf(key string) lookup.Question {
	return lookup.Question{Field: keyindex.Key, Value: []byte(key), Limit: 1, MaxBytes: 1 << 20}
}

func TestLookupStopsAfterEachBatch(t *testing.T) {
	l := lookupLog(t, batchtest.LargeValue(1<<20), batchtest.Wrap(batch.Gzip, 1, []byte("not gzip")), batchtest.LargeValue(1<<20))
	q := lookupOf("absent")
	q.Stop = func() bool { return true }
	for q.Below = 3; q.Below > 1; q.Below-- {
		if f := must(l.FindRecords(3, q)); !f.Unfinished || f.Below != q.Below-1 {
			t.Errorf("search below %d: %+v", q.Below, f)
		}
	}
}

func TestLookupCopiesOnlyWhatItReturns(t *testing.T) {
	const n = 50_000
	b := batch.NewBuilder(batch.BuilderOptions{Codec: batch.LZ4})
	for range n {
		b.Add(batch.Record{Key: []byte("k"), Value: []byte("v")})
	}
	l := lookupLog(t, must(b.Build()))
	allocations := testing.AllocsPerRun(1, func() {
		if f := must(l.FindRecords(n, lookupOf("k"))); len(f.Records) != 1 || f.Records[0].ID.Offset != n-1 || f.Below != n-1 {
			t.Errorf("%+v", f)
		}
	})
	if allocations > n/10 {
		t.Errorf("%v allocations for one record", allocations)
	}
}

// An older version of a key must not pass for the newest when a later batch could not be read.
func TestLookupReportsUnreadableBatches(t *testing.T) {
	garbage := batchtest.Wrap(batch.Gzip, 1, []byte("not gzip"))
	for reason, bad := range map[string]batch.Batch{"malformed": garbage, "1048576 headers": batchtest.ManyHeaders(1 << 20)} {
		l := lookupLog(t, batchtest.LargeValue(1), bad)
		for _, f := range []ask.Found{must(l.FindRecords(2, lookupOf("k"))), must(l.RecordAt(2, 1, false, false))} {
			_, err := ask.Merge([]ask.Found{f}, true, 1, 1<<20).One()
			if !errors.Is(err, ask.ErrIncomplete) || !strings.Contains(err.Error(), reason) {
				t.Errorf("%s: got %v", reason, err)
			}
		}
	}
	if f := must(lookupLog(t, produced(2, 0, true, "open"), garbage).FindRecords(2, lookupOf("absent"))); f.Undecided == nil {
		t.Errorf("an unreadable batch after an open transaction is not reported: %+v", f)
	}
	f := must(lookupLog(t, slices.Repeat([]batch.Batch{garbage}, 1005)...).FindRecords(1005, lookupOf("k")))
	if len(f.Skipped) != 1000 || !f.Unfinished || f.Below != 5 {
		t.Errorf("%d skipped batches in one response, which continues below %d", len(f.Skipped), f.Below)
	}
}
