package operations

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/compat/sluicetest"
	"github.com/sluicelog/sluice/log/vfs"
)

const syncOps = vfs.OpSync | vfs.OpSyncDir | vfs.OpSyncFS

// faultyDisks is a cluster of three brokers whose disk operations can be delayed. It needs the real clock, because brokers
// hold mutexes while they sync.
type faultyDisks struct {
	*testing.T
	*sluicetest.Cluster
	ctx   context.Context
	admin *kadm.Client
	fault atomic.Pointer[diskFault]
}

// diskFault delays some operations of one broker or, if broker is 0, of all but except.
type diskFault struct {
	broker, except int
	ops            vfs.Op
	delay          time.Duration
	over           chan struct{}
}

func newFaultyDisks(t *testing.T) *faultyDisks {
	t.Parallel()
	d := &faultyDisks{T: t}
	d.Cluster = sluicetest.New(t, sluicetest.Nodes(3), sluicetest.Topic("t", 3), sluicetest.WrapFS(d.wrap),
		sluicetest.Setting("sluice.balancer.enable", "false"), sluicetest.Setting("offsets.topic.num.partitions", "3"),
		sluicetest.Setting("transaction.state.log.num.partitions", "3"),
		sluicetest.Setting("share.coordinator.state.topic.num.partitions", "3"))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	d.ctx, d.admin = ctx, kadm.NewClient(d.Client())
	return d
}

func (d *faultyDisks) wrap(id int, under vfs.FS) vfs.FS {
	fsys := vfs.Inject(under)
	fsys.Hook(func(op vfs.Op, _ string) error {
		if f := d.fault.Load(); f != nil && op&f.ops != 0 && (f.broker == 0 && f.except != id || f.broker == id) {
			select {
			case <-time.After(f.delay):
			case <-f.over:
			}
		}
		return nil
	})
	return fsys
}

// inject starts a fault and returns the function that ends it.
func (d *faultyDisks) inject(f diskFault) (end func()) {
	f.over = make(chan struct{})
	d.fault.Store(&f)
	return sync.OnceFunc(func() { close(f.over) })
}

func (d *faultyDisks) must(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

// patientClient returns a client whose own timeouts outlast the test, so that only a broker can end its requests.
func (d *faultyDisks) patientClient(opts ...kgo.Opt) *kgo.Client {
	return d.Client(append(opts, kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProduceRequestTimeout(10*time.Minute), kgo.RequestTimeoutOverhead(10*time.Minute), kgo.FetchMaxWait(100*time.Millisecond))...)
}

func (d *faultyDisks) controller() int {
	m, err := site.Metadata(d.ctx, d.Client())
	d.must(err)
	return int(m.ControllerID)
}

// toEachPartition writes a number to all partitions.
func toEachPartition(ctx context.Context, cl *kgo.Client, key string, n int64) error {
	var records []*kgo.Record
	for p := range int32(3) {
		records = append(records, &kgo.Record{Partition: p, Key: []byte(key), Value: strconv.AppendInt(nil, n, 10)})
	}
	return cl.ProduceSync(ctx, records...).FirstErr()
}

// TestFailoverOnSlowDisksOnBinary kills the controller while every sync takes longer than the election timeout. Both
// the partitions and the metadata quorum need a new leader.
func TestFailoverOnSlowDisksOnBinary(t *testing.T) {
	d := newFaultyDisks(t)
	producer := d.patientClient()
	d.must(toEachPartition(d.ctx, producer, "", 1))
	victim := d.controller()
	defer d.inject(diskFault{except: victim, ops: syncOps, delay: 2100 * time.Millisecond})()
	d.Kill(victim)
	d.must(toEachPartition(d.ctx, producer, "", 2))
	retention := []kadm.AlterConfig{{Name: "retention.ms", Value: new("86400000")}}
	site.Poll(d.T, "a metadata change", func() bool {
		altered, err := d.admin.AlterTopicConfigs(d.ctx, retention, "t")
		return err == nil && altered[0].Err == nil
	})
}

// TestFirstTransactionOnSlowDisksOnBinary commits a cluster's first transaction, which waits for the first elections of the
// transaction log.
func TestFirstTransactionOnSlowDisksOnBinary(t *testing.T) {
	d := newFaultyDisks(t)
	defer d.inject(diskFault{ops: syncOps, delay: 1100 * time.Millisecond})()
	producer := d.patientClient(kgo.TransactionalID("first"), kgo.TransactionTimeout(3*time.Minute),
		kgo.RequestRetries(1000), kgo.RetryTimeout(3*time.Minute))
	d.must(producer.BeginTransaction())
	d.must(toEachPartition(d.ctx, producer, "plain", 1))
	d.must(producer.EndTransaction(d.ctx, kgo.TryCommit))
	d.holdsEachOnce(1)
}

// workload runs clients of every kind. Each reports the highest number that it has completed on all partitions.
type workload struct {
	*faultyDisks
	running  sync.WaitGroup
	ctx      context.Context
	written  atomic.Int64
	progress map[string]*atomic.Int64
}

// run calls step until the workload ends.
func (w *workload) run(name string, step func() int64) {
	done := new(atomic.Int64)
	w.progress[name] = done
	w.running.Go(func() {
		for ; w.ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			done.Store(max(done.Load(), step()))
		}
	})
}

// consume runs a consumer of the producer's records. finish makes the consumption durable.
func (w *workload) consume(name string, finish func(*kgo.Client, []*kgo.Record) error, opts ...kgo.Opt) {
	cl := w.patientClient(append(opts, kgo.ConsumeTopics("t"))...)
	var seen [3]int64
	w.run(name, func() int64 {
		records := cl.PollFetches(w.ctx).Records()
		for _, r := range records {
			if n, _ := strconv.ParseInt(string(r.Value), 10, 64); string(r.Key) == "plain" {
				seen[r.Partition] = max(seen[r.Partition], n)
			}
		}
		if len(records) == 0 || finish(cl, records) != nil {
			return 0
		}
		return min(seen[0], seen[1], seen[2])
	})
}

// transact runs a transactional producer, which starts again after an error as an application would.
func (w *workload) transact(id string) {
	var cl *kgo.Client
	w.run("transactional producer", func() int64 {
		if cl == nil {
			cl = w.patientClient(kgo.TransactionalID(id))
		}
		n := w.written.Load()
		if errors.Join(cl.BeginTransaction(), toEachPartition(w.ctx, cl, "transaction", n)) != nil || cl.EndTransaction(w.ctx, kgo.TryCommit) != nil {
			cl = nil
			return 0
		}
		return n
	})
}

// advances requires every client to complete a record that the producer has yet to send.
func (w *workload) advances() {
	w.Helper()
	target := w.written.Load() + 2
	for name, done := range w.progress {
		site.Poll(w.T, "the "+name, func() bool { return done.Load() >= target })
	}
}

// idAt returns an id whose coordinator is a broker.
func (d *faultyDisks) idAt(broker int, prefix string, find func(context.Context, ...string) kadm.FindCoordinatorResponses) (id string) {
	n := 0
	site.Poll(d.T, "a coordinator on the broker", func() bool {
		n++
		id = fmt.Sprint(prefix, n)
		found := find(d.ctx, id)[id]
		return found.Err == nil && int(found.NodeID) == broker
	})
	return id
}

// start connects every kind of client to a broker.
func (w *workload) start(broker int) {
	producer := w.patientClient()
	w.run("producer", func() int64 {
		if err := toEachPartition(w.ctx, producer, "plain", w.written.Load()+1); err != nil {
			if w.ctx.Err() == nil {
				w.Error(err)
			}
			return 0
		}
		return w.written.Add(1)
	})
	w.transact(w.idAt(broker, "txn", w.admin.FindTxnCoordinators))
	w.consume("group consumer", func(cl *kgo.Client, records []*kgo.Record) error { return cl.CommitRecords(w.ctx, records...) },
		kgo.ConsumerGroup(w.idAt(broker, "group", w.admin.FindGroupCoordinators)), kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	w.consume("share consumer", func(cl *kgo.Client, records []*kgo.Record) error {
		for _, r := range records {
			r.Ack(kgo.AckAccept)
		}
		return cl.FlushAcks(w.ctx)
	}, kgo.ShareGroup(w.idAt(broker, "queue", w.admin.FindGroupCoordinators)))
}

// TestClientsLeaveHungDiskOnBinary hangs the disk of a broker that is the controller, a leader and each client's coordinator.
func TestClientsLeaveHungDiskOnBinary(t *testing.T) {
	for name, ops := range map[string]vfs.Op{"syncs": syncOps, "writes": syncOps | vfs.OpWrite} {
		t.Run(name, func(t *testing.T) {
			d := newFaultyDisks(t)
			ctx, stop := context.WithCancel(d.ctx)
			w := &workload{faultyDisks: d, ctx: ctx, progress: map[string]*atomic.Int64{}}
			defer w.running.Wait()
			defer stop()
			victim := d.controller()
			w.start(victim)
			w.advances()

			end := d.inject(diskFault{broker: victim, ops: ops, delay: time.Hour})
			defer end()
			began, witness := time.Now(), d.Client().SeedBrokers()[victim%3]
			site.Poll(d.T, "leadership to move", func() bool { return !namesLeader(d.ctx, witness, victim) })
			moved := time.Since(began)
			w.advances()
			t.Logf("leadership moved after %s, and all clients continued after %s", moved, time.Since(began))
			end()
			w.advances()
			d.holdsEachOnce(w.written.Load())
		})
	}
}

// namesLeader reports whether a broker's Metadata response may still name another as a leader.
func namesLeader(ctx context.Context, at *kgo.Broker, broker int) bool {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, at)
	if err != nil {
		return true
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if int(p.Leader) == broker {
				return true
			}
		}
	}
	return false
}

// holdsEachOnce checks that retries after a closed connection have neither lost nor duplicated a record.
func (d *faultyDisks) holdsEachOnce(last int64) {
	cl := d.Client(kgo.ConsumeTopics("t"))
	for seen := [3]int64{}; min(seen[0], seen[1], seen[2]) < last; {
		fetches := cl.PollFetches(d.ctx)
		d.must(d.ctx.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			if string(r.Key) != "plain" {
				return
			}
			if seen[r.Partition]++; string(r.Value) != fmt.Sprint(seen[r.Partition]) {
				d.Fatalf("partition %d has record %s in place of %d", r.Partition, r.Value, seen[r.Partition])
			}
		})
	}
}
