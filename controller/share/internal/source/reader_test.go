package source

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/batch/batchtest"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// A failed wait must not look like an undecodable batch, whose records a queue or a search by time could pass.
func TestQueueAndTimeSearchStopWaitingForMemory(t *testing.T) {
	// A pooled zstd decoder has a channel, which must not outlive its bubble. Two collections empty a sync.Pool.
	defer runtime.GC()
	defer runtime.GC()
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		s, err := store.Open(store.Options{FS: vfs.Memory(), Dir: "/data", Clock: clock.System, BootID: "boot", Logger: slog.New(slog.DiscardHandler)})
		must(err)
		defer func() { must(s.Close()) }()
		log, err := s.OpenLog(kafkaproto.PartitionID{Topic: kafkaproto.TopicID{1}}, kafkaproto.TopicPartition{Topic: "jobs"}, store.Config{})
		must(err)
		must(s.StartSolo(log))
		_, err = log.Append(batchtest.LargeValue(100), store.AppendOptions{})
		must(err)
		r, err := NewReader(log, Rules{}, new(atomic.Int64))
		must(err)
		one, err := r.batchAt(0)
		must(err)
		defer one.Release()
		visit := func(batch.Batch, *batch.Record) bool { return true }
		for _, pool := range []*memory.Share{memory.Reads, memory.SmallBatches} {
			all := pool.Reserve(memory.DefaultLimit)
			if _, err := r.walk(one, visit); !errors.Is(err, ErrNoMemory) {
				t.Errorf("the queue got %v", err)
			}
			if at, err := (store.TimeSearch{Log: log, Request: t.Context()}).OffsetForTime(0, 1); !errors.Is(err, kerr.RequestTimedOut) {
				t.Errorf("the search by time got %+v, %v", at, err)
			}
			request, cancel := context.WithTimeout(t.Context(), time.Second)
			started := time.Now()
			if _, err := (store.TimeSearch{Log: log, Request: request}).MaxTimestamp(1); err == nil || time.Since(started) != time.Second {
				t.Errorf("a search that ends after a second got %v after %v", err, time.Since(started))
			}
			cancel()
			all.Release()
			_, err = r.walk(one, visit)
			must(err)
		}
	})
}
