package mirror

import (
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/batch"
)

func TestSkipEndsOpenTransactions(t *testing.T) {
	for _, c := range []struct {
		open    int
		records bool // follow the deleted offsets
		stops   bool
	}{{0, true, false}, {2, true, false}, {2, false, false}, {3, true, false}, {4, true, true}} {
		cur, source := &cursor{end: 10, next: 13, skip: new(skipping)}, bounds{13, 13}
		for i := range c.open {
			cur.skip.aborts = append(cur.skip.aborts, batch.Control(batch.Abort, 0, foreignProducer+1<<i, 0, 1))
		}
		var response batch.Batch
		if c.records {
			response, source.end = build(t, batch.BuilderOptions{}, "kept"), 14
			response.SetBaseOffset(13)
		}
		out, err := cur.accept(response, source)
		if isStop(err) != c.stops {
			t.Fatalf("%+v: %v", c, err)
		}
		next, markers := int64(10), 0
		for _, b := range out {
			if int64(b.BaseOffset()) != next {
				t.Errorf("%+v: a batch begins at %d, want %d", c, b.BaseOffset(), next)
			}
			if next = int64(b.NextOffset()); b.IsControl() {
				markers++
			}
		}
		if !c.stops && (next != int64(source.end) || markers != c.open) {
			t.Errorf("%+v: the copy ends at %d with %d markers", c, next, markers)
		}
	}
}
