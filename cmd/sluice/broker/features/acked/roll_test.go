package acked

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
)

const testReserve = 64 << 20

// gaugedDisk reports the free space that a test sets.
type gaugedDisk struct {
	vfs.FS
	free atomic.Int64
}

func (d *gaugedDisk) Free(string) (int64, error) { return d.free.Load(), nil }

// dueQueue is a partition with two records, of which the first is deleted, and whose roll is due.
type dueQueue struct {
	disk      *gaugedDisk
	clock     *clock.Manual
	retention *Retention
	partition *engine.Partition
}

func newDueQueue(t *testing.T, size int) *dueQueue {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	q := &dueQueue{disk: &gaugedDisk{FS: vfs.Memory()}, clock: clock.NewManual(time.Unix(1e9, 0))}
	q.disk.free.Store(1 << 40)
	logger := slog.New(slog.DiscardHandler)
	s, err := store.Open(store.Options{FS: q.disk, Dir: "/data", Clock: q.clock, Logger: logger, BootID: "boot", Reserve: testReserve, Manual: true})
	must(err)
	e := engine.New(engine.Options{Store: s, Clock: q.clock, Logger: logger})
	t.Cleanup(func() {
		e.Close()
		must(s.Close())
	})

	must(e.Open(engine.Spec{ID: partition, TP: kafkaproto.TopicPartition{Topic: "jobs", Partition: partition.Partition}}))
	q.partition = e.ByID(partition)
	b := batch.NewBuilder(batch.BuilderOptions{})
	b.Add(batch.Record{Value: make([]byte, size/2)})
	b.Add(batch.Record{Value: make([]byte, size/2)})
	records, err := b.Build()
	must(err)
	_, err = q.partition.Log().Append(records, store.AppendOptions{})
	must(err)
	s.Step()
	must(q.partition.Log().DeleteRecords(1))

	q.retention = &Retention{
		env: &host.Env{Clock: q.clock, Store: s, Engine: e}, log: logger,
		rolls: map[kafkaproto.PartitionID]lastRoll{partition: {at: q.clock.Steady() - rollAge}},
	}
	return q
}

// rollsWith reports whether a round rolls the partition while some bytes are free.
func (q *dueQueue) rollsWith(free int64) bool {
	q.disk.free.Store(free)
	q.clock.Advance(10 * time.Second) // The store then reads the free space again.
	q.retention.env.Store.Step()

	before := q.partition.Log().Segments()
	q.retention.rolls[partition] = q.retention.roll(q.partition)
	return q.partition.Log().Segments() > before
}

func TestRollOnAFullDisk(t *testing.T) {
	for name, c := range map[string]struct {
		size           int
		waits, rollsAt int64
	}{
		"tiny":  {size: tinyBytes / 2, waits: testReserve - 1, rollsAt: testReserve + 1},
		"small": {size: tinyBytes, waits: testReserve / 2, rollsAt: testReserve - 1},
		"large": {size: 1 << 20, waits: testReserve / 4, rollsAt: testReserve / 2},
	} {
		t.Run(name, func(t *testing.T) {
			q := newDueQueue(t, c.size)
			if q.rollsWith(c.waits) {
				t.Fatalf("rolled with %d free bytes", c.waits)
			}
			if !q.rollsWith(c.rollsAt) {
				t.Errorf("did not roll with %d free bytes", c.rollsAt)
			}
		})
	}
}
