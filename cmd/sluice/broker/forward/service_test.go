package forward

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

var partition = kafkaproto.PartitionID{Topic: kafkaproto.TopicID{1}}

// rig is a service that forwards to its own broker. A batch's number is its timestamp.
type rig struct {
	*Service
	t          *testing.T
	leaderless atomic.Bool
	to         kafkaproto.PartitionID // of the next batch

	mu       sync.Mutex
	appended []int64
	lost     []int64
	// decide is the leader's verdict on a batch that it has read.
	decide func(ctx context.Context, n int64) error
}

func bubbleTest(t *testing.T, body func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, to: partition, decide: func(context.Context, int64) error { return nil }}
		tasks := task.NewGroup(clock.System, nil)
		r.Service = New(Options{
			Clock: clock.System, Tasks: tasks, Tenures: NewTenures(),
			Peers: host.NewPeers(&host.Network{Self: 1, Clock: clock.System}, tasks),
			Open:  func(kafkaproto.PartitionID) (Log, error) { return r, nil },
			Leader: func(kafkaproto.PartitionID) (kafkaproto.NodeID, kafkaproto.LeaderEpoch, bool) {
				return 1, 1, !r.leaderless.Load()
			},
		})
		defer r.Close()
		body(r)
	})
}

func (r *rig) Append(ctx context.Context, _ int, read func() (batch.Batch, error)) error {
	records, err := read()
	if err == nil {
		err = r.decide(ctx, records.MaxTimestamp())
	}
	if err == nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.appended = append(r.appended, records.MaxTimestamp())
	}
	return err
}

func (r *rig) Sync() {}

func (r *rig) add(n int64, valueBytes int) <-chan struct{} {
	builder := batch.NewBuilder(batch.BuilderOptions{})
	builder.Add(batch.Record{Timestamp: n, Value: make([]byte, valueBytes)})
	records, err := builder.Build()
	if err != nil {
		r.t.Fatal(err)
	}

	defer clear(records) // The caller's frame is recycled.
	return r.Add(r.to, records, func(error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.lost = append(r.lost, n)
	})
}

// addWithoutLeader queues batches that then form one round.
func (r *rig) addWithoutLeader(numbers ...int64) {
	r.leaderless.Store(true)
	for _, n := range numbers {
		r.add(n, 10)
	}
	synctest.Wait()
	r.leaderless.Store(false)
}

func (r *rig) want(appended, lost []int64) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()

	passed, dropped := r.Counts()
	if !slices.Equal(r.appended, appended) || !slices.Equal(r.lost, lost) || int(dropped) != len(lost) {
		r.t.Fatalf("appended %v and lost %v, counted as %d and %d; want %v and %v", r.appended, r.lost, passed, dropped, appended, lost)
	}
}

func (r *rig) wantEmpty() {
	r.t.Helper()
	r.Service.mu.Lock()
	defer r.Service.mu.Unlock()
	if r.Queues() != 0 || r.bytes != 0 || len(r.offers.byNumber) != 0 {
		r.t.Fatalf("%d queues, %d bytes and %d offers are left", r.Queues(), r.bytes, len(r.offers.byNumber))
	}
}

func TestBatchWaitsForALeaderForItsPatience(t *testing.T) {
	bubbleTest(t, func(r *rig) {
		r.leaderless.Store(true)
		r.add(1, 10)
		synctest.Sleep(2 * time.Second)
		r.add(2, 10)
		synctest.Sleep(Patience - 2*time.Second - retryPause)
		r.want(nil, nil)

		synctest.Sleep(2 * retryPause)
		r.want(nil, []int64{1})
		if !r.Holds(partition) {
			r.t.Fatal("a direct append could overtake the second batch")
		}

		r.leaderless.Store(false)
		synctest.Sleep(retryPause)
		r.want([]int64{2}, []int64{1})
		r.wantEmpty()
	})
}

func TestLeaderThatGivesWayAmidARound(t *testing.T) {
	bubbleTest(t, func(r *rig) {
		var rejected atomic.Bool
		r.decide = func(_ context.Context, n int64) error {
			if n == 2 && !rejected.Swap(true) {
				return kerr.NotLeaderForPartition
			}
			return nil
		}
		r.addWithoutLeader(1, 2, 3)
		synctest.Sleep(time.Second)
		r.want([]int64{1, 2, 3}, nil)
		r.wantEmpty()
	})
}

func TestWaitForASlowLeaderUsesNoPatience(t *testing.T) {
	bubbleTest(t, func(r *rig) {
		var rejected atomic.Bool
		r.decide = func(context.Context, int64) error {
			if rejected.Swap(true) {
				return nil
			}
			time.Sleep(2 * Patience)
			return kerr.NotLeaderForPartition
		}
		r.add(1, 10)
		synctest.Sleep(3 * Patience)
		r.want([]int64{1}, nil)
	})
}

func TestRejectionDropsTheRestOfItsRound(t *testing.T) {
	bubbleTest(t, func(r *rig) {
		r.decide = func(_ context.Context, n int64) error {
			if n == 2 {
				return errors.New("the disk is full")
			}
			return nil
		}
		r.addWithoutLeader(1, 2, 3)
		synctest.Sleep(time.Second)
		r.add(4, 10)
		synctest.Wait()
		r.want([]int64{1, 4}, []int64{2, 3})
	})
}

// The leader appends the batches, and its response is lost.
func TestFetchedBatchIsNeverOfferedAgain(t *testing.T) {
	bubbleTest(t, func(r *rig) {
		methodOffer.Handle(r.peers, func(ctx context.Context, from kafkaproto.NodeID, o offer) ([]outcome, error) {
			result, err := r.receive(ctx, from, o)
			return result, errors.Join(err, errors.New("the connection broke"))
		})
		r.addWithoutLeader(1, 2)
		synctest.Sleep(time.Minute)
		r.want([]int64{1, 2}, []int64{1, 2})
		r.wantEmpty()
	})
}

// The first call fails, and reaches the leader only after a second has succeeded.
func TestWithdrawnRoundCannotBeFetched(t *testing.T) {
	bubbleTest(t, func(r *rig) {
		var late atomic.Pointer[offer]
		methodOffer.Handle(r.peers, func(ctx context.Context, from kafkaproto.NodeID, o offer) ([]outcome, error) {
			if late.CompareAndSwap(nil, &o) {
				return nil, errors.New("the connection broke")
			}
			return r.receive(ctx, from, o)
		})
		r.addWithoutLeader(1, 2)
		synctest.Sleep(time.Second)

		if result, err := r.receive(r.t.Context(), 1, *late.Load()); err != nil || result[0].Appended != 0 {
			r.t.Errorf("the late call gives %+v, %v", result, err)
		}
		r.want([]int64{1, 2}, nil)
	})
}

// The load lasts far longer than Patience, which counts only the time without progress.
func TestSlowLeaderSlowsTheSender(t *testing.T) {
	bubbleTest(t, func(r *rig) {
		const size = 1 << 20
		r.decide = func(ctx context.Context, _ int64) error { return task.Sleep(ctx, clock.System, time.Second) }

		var all []int64
		for n := range 3 * memory.ForwardBytes() / size {
			all = append(all, n)
			left := r.add(n, size)
			passed, _ := r.Counts()
			if held := (n - passed) * size; held > memory.ForwardBytes() {
				r.t.Fatalf("the queue holds %d bytes", held)
			}
			if left != nil {
				<-left
			}
		}
		synctest.Sleep(time.Minute)
		r.want(all, nil)
		r.wantEmpty()
	})
}

// Each partition has two batches. The leader rejects the first of one partition, whose second must not follow.
func TestManyPartitionsShareFewRounds(t *testing.T) {
	bubbleTest(t, func(r *rig) {
		const partitions, rejected = 2500, 14
		var rounds, running atomic.Int32
		methodOffer.Handle(r.peers, func(ctx context.Context, from kafkaproto.NodeID, o offer) ([]outcome, error) {
			defer running.Add(-1)
			if running.Add(1) > 1 {
				r.t.Error("the leader has two rounds at once")
			}
			rounds.Add(1)
			time.Sleep(100 * time.Millisecond)
			return r.receive(ctx, from, o)
		})
		r.decide = func(_ context.Context, n int64) error {
			if n == rejected {
				return errors.New("the log is offline")
			}
			return nil
		}

		r.leaderless.Store(true)
		var want []int64
		for n := range int64(2 * partitions) {
			r.to.Partition = int32(n / 2)
			r.add(n, 10)
			if n/2 != rejected/2 {
				want = append(want, n)
			}
		}
		synctest.Wait()
		r.leaderless.Store(false)
		synctest.Sleep(time.Second)

		slices.SortStableFunc(r.appended, func(a, b int64) int { return int(a/2 - b/2) })
		r.want(want, []int64{rejected, rejected + 1})
		r.wantEmpty()
		if n := rounds.Load(); n > 4 {
			r.t.Errorf("the batches took %d rounds", n)
		}
	})
}

func TestCloseDropsWhatIsLeft(t *testing.T) {
	bubbleTest(t, func(r *rig) {
		r.leaderless.Store(true)
		r.add(1, 10)
		r.Close()
		r.add(2, 10)
		r.want(nil, []int64{1, 2})
		r.wantEmpty()
	})
}

func TestEachBatchRenewsTheWindow(t *testing.T) {
	bubbleTest(t, func(r *rig) {
		for n := range int64(3) {
			r.add(n, 10)
			synctest.Sleep(Window - time.Second)
			if !r.Accepts(partition) {
				r.t.Fatalf("the window has ended within %v of batch %d", Window, n)
			}
		}
		synctest.Sleep(time.Second)
		if r.Accepts(partition) {
			r.t.Error("the window has not ended")
		}
	})
}

func TestOnlyARecentLeaderAccepts(t *testing.T) {
	const ended = time.Hour
	for name, c := range map[string]struct {
		history func(*Tenures)
		until   time.Duration // 0 for never
	}{
		"a follower": {history: func(t *Tenures) { t.Note(partition, false, ended) }},
		"a former leader": {until: ended + Window, history: func(t *Tenures) {
			t.Note(partition, true, 0)
			t.Note(partition, false, ended)
			t.Note(partition, false, ended+time.Minute) // another election
		}},
		"a broker that has started": {until: ended + Window, history: func(t *Tenures) { t.Assume(partition, ended) }},
		"a deleted topic": {history: func(t *Tenures) {
			t.Note(partition, true, 0)
			t.Forget(partition.Topic, 1)
		}},
	} {
		tenures := NewTenures()
		c.history(tenures)
		for _, now := range []time.Duration{ended, ended + Window - 1, ended + Window} {
			if got := tenures.recent(partition, now); got != (now < c.until) {
				t.Errorf("%s at %v: %v", name, now, got)
			}
		}
	}
}
