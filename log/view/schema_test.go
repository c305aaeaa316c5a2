package view

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/selector"
	"github.com/sluicelog/sluice/log/store"
)

// lateSchemas takes a value as its only field. The schema of one that starts with "late:" is unknown until it arrives.
type lateSchemas struct{ arrived atomic.Bool }

func (s *lateSchemas) Reader(*selector.FieldPath) selector.FieldReader { return s }

func (s *lateSchemas) Read(r *batch.Record) (selector.FieldValue, error) {
	text, late := strings.CutPrefix(string(r.Value), "late:")
	if late && !s.arrived.Load() {
		return selector.FieldValue{}, &selector.UnknownSchemaError{Schema: "id 2", Arrived: s.arrived.Load}
	}
	return selector.FieldValue{Kind: selector.Scalar, Text: []byte(text)}, nil
}

func TestViewWaitsForUnknownSchema(t *testing.T) {
	w := worldOf(t, "field('$.a') = 'yes'", batchOf(t, "yes", "no"), batchOf(t, "yes", "late:yes", "late:no"), batchOf(t, "no"))
	for range 2 { // the second round uses the saved memo
		if a := w.fetch(0); !slices.Equal(offsetsIn(t, a.Records, 0), []kafkaproto.Offset{0}) || a.HighWatermark != 6 {
			t.Errorf("before the unknown schema: read %v of %d", offsetsIn(t, a.Records, 0), a.HighWatermark)
		}
		if a := w.fetch(1); len(a.Records) > 0 || !a.Unfinished || a.HighWatermark != 6 {
			t.Errorf("at the unknown schema: %+v", a)
		}
		b := w.set.Patient(time.Hour)
		end, known, err := w.view.End(false, w.source(), b)
		if b.Done(); known || err != nil || !b.AwaitsSchema() {
			t.Errorf("the end is %d (known: %v), %v", end, known, err)
		}
		w.stop()
		w.start()
	}
	w.schemas.arrived.Store(true)
	if a := w.fetch(1); !slices.Equal(offsetsIn(t, a.Records, 1), []kafkaproto.Offset{2, 3}) || a.HighWatermark != 4 {
		t.Errorf("after the schema arrived: read %v of %d", offsetsIn(t, a.Records, 1), a.HighWatermark)
	}
}

func TestIndexKeepsUnknownSchemaAndIsRebuilt(t *testing.T) {
	const field = keyindex.Field("field:$.a")
	w := newWorld(t, rand.New(rand.NewPCG(1, 1)), "field('$.a') = 7", store.Config{Strict: true, Keys: []keyindex.Field{field}})
	t.Cleanup(w.stop)
	for _, value := range []string{"7.0", "late:7", "late:8", "9"} {
		w.append(batchOf(t, value))
	}
	ok(t, w.log.Roll())
	w.append(batchOf(t, "9"))
	w.commit()
	awaitCandidates := func(want int) {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
			w.clk.Advance(time.Second)
			batches, _, known, _ := w.log.Candidates(field, w.view.needs[0].values, 0, 100)
			if known && len(batches) == want {
				return
			} else if time.Now().After(deadline) {
				t.Fatalf("the index names %v (known: %v), want %d batches", batches, known, want)
			}
		}
	}
	find := func(records, skipped int) {
		t.Helper()
		found, err := w.log.FindRecords(w.hw, lookup.Question{Field: field, Value: []byte("7"), Limit: 10, MaxBytes: 1 << 20})
		if err != nil || len(found.Records) != records || len(found.Skipped) != skipped {
			t.Errorf("found %+v, %v; want %d records and %d skipped batches", found, err, records, skipped)
		}
	}
	awaitCandidates(3)
	find(0, 2)
	w.schemas.arrived.Store(true)
	find(1, 0)
	awaitCandidates(2)
	if got := offsetsIn(t, w.fetch(0).Records, 0); !slices.Equal(got, []kafkaproto.Offset{0, 1}) {
		t.Errorf("the view has %v", got)
	}
}
