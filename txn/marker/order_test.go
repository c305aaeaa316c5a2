package marker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/txn/coordinator"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	place0  = kafkaproto.PartitionID{Topic: kafkaproto.TopicID{1}}
	offsets = kafkaproto.PartitionID{Topic: kafkaproto.TopicID{3}}
	tp0     = kafkaproto.TopicPartition{Topic: "t"}
	shard   = kafkaproto.PartitionID{Topic: kafkaproto.TopicID{2}, Partition: 3}
	// old is a client of transaction version 0: its epoch stays the same from one transaction to the next.
	old = coord.Producer{ID: 7, Epoch: 4}
)

// wire is two brokers: one coordinates, the other leads the only partition. What is called is noted.
type wire struct {
	t      *testing.T
	clock  *clock.Manual
	leader *Writer
	p      *engine.Partition
	epoch  kafkaproto.LeaderEpoch // in which the coordinator takes it to lead
	lose   bool                   // calls do not arrive, which the caller is told
	away   bool                   // nobody is known to lead
	gone   bool                   // the coordinator's metadata do not know the topic
	stale  error                  // why they cannot be brought up to date
	stuck  chan struct{}          // markers for __consumer_offsets, which are never committed
	mu     sync.Mutex
	calls  [][]byte
}

func newWire(t *testing.T) *wire {
	w := &wire{t: t, stuck: make(chan struct{}, 10), clock: clock.NewManual(time.UnixMilli(1_700_000_000_000))}
	st, err := store.Open(store.Options{FS: vfs.Memory(), Dir: "/data", Clock: w.clock, Logger: slog.New(slog.DiscardHandler), BootID: "boot"})
	if err != nil {
		t.Fatal(err)
	}
	e := engine.New(engine.Options{Store: st, Clock: w.clock, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(func() {
		e.Close()
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := e.Open(engine.Spec{ID: place0, TP: tp0}); err != nil {
		t.Fatal(err)
	}
	w.p = e.ByID(place0)
	w.epoch = w.p.LeaderEpoch()
	w.leader = w.writer(e, nil)
	return w
}

func (w *wire) writer(e *engine.Engine, peers Peers) *Writer {
	m := New(Options{Engine: e, Clock: w.clock, Logger: slog.New(slog.DiscardHandler), Peers: peers,
		Refresh: func(done func(error)) { done(w.stale) }, EndOffsets: func(int32, coord.Marker, func(error)) { w.stuck <- struct{}{} },
		Topic: func(name string) *meta.Topic {
			if w.gone {
				return nil
			}
			id := place0.Topic
			if name == group.OffsetsTopic {
				id = offsets.Topic
			}
			return &meta.Topic{Name: name, ID: id, Partitions: make([]meta.Partition, 1)}
		}})
	w.t.Cleanup(m.Close)
	return m
}

// coordinator starts the other broker, which leads nothing.
func (w *wire) coordinator() *Writer {
	return w.writer(engine.New(engine.Options{Logger: slog.New(slog.DiscardHandler)}), w)
}

func (w *wire) Leader(kafkaproto.PartitionID) (kafkaproto.NodeID, kafkaproto.LeaderEpoch, bool) {
	return 2, w.epoch, !w.away
}

func (w *wire) Call(ctx context.Context, _ kafkaproto.NodeID, _ uint16, body []byte) ([]byte, error) {
	w.mu.Lock()
	w.calls = append(w.calls, body)
	w.mu.Unlock()
	if w.lose {
		return nil, errors.New("no answer in time")
	}
	return w.leader.Handle(ctx, body)
}

// write is a transaction's only batch; it gives its offset.
func (w *wire) write() kafkaproto.Offset {
	w.t.Helper()
	b := batch.NewBuilder(batch.BuilderOptions{Transactional: true,
		Producer: &batch.Producer{ID: old.ID, Epoch: old.Epoch, BaseSequence: int32(w.p.LogEnd() / 2)}})
	b.Add(batch.Record{Value: []byte("x")})
	built, err := b.Build()
	if err != nil {
		w.t.Fatal(err)
	}
	res, err := w.p.Append(built, engine.AppendOptions{})
	if err != nil {
		w.t.Fatal(err)
	}
	return res.BaseOffset
}

// mark tells whether the transaction's partition has its marker now.
func (w *wire) mark(from *Writer, epoch kafkaproto.LeaderEpoch) bool {
	done := make(chan int, 1)
	from.Mark(Shard{shard, epoch}, coordinator.Work{ID: "x", Producer: old, Commit: true, Partitions: []kafkaproto.TopicPartition{tp0}},
		func(marked []kafkaproto.TopicPartition) { done <- len(marked) })
	return <-done == 1
}

// arrive is a call that was on its way for long.
func (w *wire) arrive(body []byte) {
	w.t.Helper()
	if _, err := w.leader.Handle(w.t.Context(), body); err != nil {
		w.t.Fatal(err)
	}
}

func (w *wire) wantOpen(since kafkaproto.Offset, what string) {
	w.t.Helper()
	if got := w.p.LastStable(); got != since {
		w.t.Fatalf("%s: readers are shown up to %d, the transaction is open since %d", what, got, since)
	}
}

// TestDelayedMarker is K3: a marker that was given up and sent again arrives when the producer has begun its
// next transaction, with the same epoch.
func TestDelayedMarker(t *testing.T) {
	w := newWire(t)
	from := w.coordinator()
	w.write()
	w.lose = true
	if w.mark(from, 5) {
		t.Fatal("marked by a call that did not arrive")
	}
	w.lose = false
	if !w.mark(from, 5) {
		t.Fatal("not marked")
	}
	began := w.write()
	w.arrive(w.calls[0])
	w.wantOpen(began, "a delayed marker")

	// The next coordinator of the shard has sent something; one before it is late, whatever its number.
	if !w.mark(from, 6) {
		t.Fatal("not marked")
	}
	began = w.write()
	w.arrive(w.calls[1])
	w.wantOpen(began, "a marker of an earlier coordinator")
}

// TestMarkerForAnEarlierEpoch: leadership went to another broker, where the marker was sent again, and came
// back. The leader has heard of no later call.
func TestMarkerForAnEarlierEpoch(t *testing.T) {
	w := newWire(t)
	from := w.coordinator()
	w.epoch--
	began := w.write()
	if w.mark(from, 5) {
		t.Fatal("marked by who was asked in another epoch")
	}
	w.wantOpen(began, "a marker for an earlier leader")
	w.epoch++
	if !w.mark(from, 5) {
		t.Fatal("not marked")
	}
}

// TestCoordinatorStartedAnew: it counts from the beginning, in the epoch that it had before.
func TestCoordinatorStartedAnew(t *testing.T) {
	w := newWire(t)
	from := w.coordinator()
	for range 3 {
		w.write()
		if !w.mark(from, 5) {
			t.Fatal("not marked")
		}
	}
	from = w.coordinator()
	w.write()
	if w.mark(from, 5) {
		t.Fatal("a lower number was taken")
	}
	if !w.mark(from, 5) {
		t.Fatal("it does not learn what the leader has heard")
	}
}

// TestWithoutLeader is K1, and what Kafka 4.4.0 gets wrong after a crash: only a deletion that is committed spares a
// partition its marker.
func TestWithoutLeader(t *testing.T) {
	w := newWire(t)
	from := w.coordinator()
	began := w.write()
	w.away = true
	if w.mark(from, 5) {
		t.Fatal("marked without a leader")
	}
	w.away, w.gone, w.stale = false, true, errors.New("no quorum")
	if w.mark(from, 5) {
		t.Fatal("taken for deleted by metadata that may be old")
	}
	w.wantOpen(began, "nobody was told")
	w.stale = nil
	from.post.setSlow(tp0, true)
	if !w.mark(from, 5) || len(w.calls) > 0 {
		t.Fatal("a deleted topic is waited for")
	}
	if from.post.isSlow(tp0) {
		t.Error("a deleted partition is still remembered as slow")
	}
}

// TestStuckPartition is K4: a partition without a majority commits no marker, and other transactions that end on the
// same broker do not wait for it.
func TestStuckPartition(t *testing.T) {
	w := newWire(t)
	stuck := kafkaproto.TopicPartition{Topic: group.OffsetsTopic}
	if err := w.leader.o.Engine.Open(engine.Spec{ID: offsets, TP: stuck}); err != nil {
		t.Fatal(err)
	}
	w.write()
	from := w.coordinator()
	for _, known := range []bool{false, true} { // that the partition is stuck
		ended := make(chan string, 2)
		for _, tp := range []kafkaproto.TopicPartition{stuck, tp0} {
			from.Mark(Shard{shard, 5}, coordinator.Work{ID: "x", Producer: old, Partitions: []kafkaproto.TopicPartition{tp}},
				func(marked []kafkaproto.TopicPartition) { ended <- fmt.Sprint(marked) })
			if tp == stuck {
				<-w.stuck
			}
		}
		if !known {
			for len(ended) == 0 {
				w.clock.Advance(time.Millisecond)
				runtime.Gosched()
			}
			if got := <-ended; got != "[]" {
				t.Errorf("marked are %s, and one is stuck", got)
			}
		}
		if got := <-ended; got != fmt.Sprint([]kafkaproto.TopicPartition{tp0}) {
			t.Errorf("marked are %s: the transaction beside it waits", got)
		}
	}
}
