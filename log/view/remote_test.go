package view

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/store"
)

func TestViewWaitsForARemoteIndexInsteadOfScanning(t *testing.T) {
	w := newWorld(t, rand.New(rand.NewPCG(1, 1)), "key = '500'", store.Config{Strict: true})
	defer w.stop()
	for i := range 1000 {
		b := batch.NewBuilder(batch.BuilderOptions{})
		b.Add(batch.Record{Timestamp: 1, Key: fmt.Append(nil, i)})
		built, err := b.Build()
		ok(t, err)
		w.append(built)
	}
	ok(t, w.log.Roll())
	w.commit()
	storage := &remotetest.Storage{Fields: []keyindex.Field{keyindex.Key}}
	ok(t, storage.Offload(w.log.Sources()))
	var a Answer
	for i := 0; len(a.Records) == 0 && i < 100; i++ {
		b := w.set.Budget()
		var err error
		a, err = w.view.Fetch(Query{MaxBytes: 1 << 20}, w.source(), b)
		b.Done()
		ok(t, err)
		storage.Finish(nil)
	}
	if got, read := offsetsIn(t, a.Records, 0), w.stats.Scanned.Load(); !slices.Equal(got, []kafkaproto.Offset{500}) || read > 20 {
		t.Errorf("the view has %v, and read %d records for it", got, read)
	}
}
