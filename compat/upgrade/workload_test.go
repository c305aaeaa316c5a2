package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/internal/site"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/txn/twophase"
)

const (
	orders     = "orders"    // written continuously; has a key index
	ordersView = "orders-eu" // every viewStride-th record of orders
	ledger     = "ledger"    // written by prepared transactions
	partitions = 3
	viewStride = 4
)

// workload uses a fleet throughout a test. Record n of each partition of orders has the key "partition/n" and
// must be at offset n, so a lost or duplicated record shifts all later ones.
type workload struct {
	*fleet
	txns *twophase.Client

	acked             [partitions]atomic.Int64 // number of acknowledged records
	stopProducer      func()
	source, view      *groupReader
	checkpoints       int
	token             twophase.Token // of the transaction that the last checkpoint prepared
	committedPayments []string
}

func keyOf(partition int32, n int64) string { return fmt.Sprintf("%d/%d", partition, n) }

// background runs fn until the returned function is called or the test ends.
func (f *fleet) background(fn func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(f.T.Context())
	var running sync.WaitGroup
	running.Go(func() { fn(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	f.T.Cleanup(stop)
	return stop
}

func startWorkload(f *fleet) *workload {
	t := f.T
	site.Must(t, f.createTopic(orders, partitions, "index.keys=key", "segment.ms=3000"))
	site.Must(t, f.createTopic(ordersView, -1, "view.source="+orders, "view.filter=header('region') = 'eu'"))
	site.Must(t, f.createTopic(ledger, partitions))
	txns, err := twophase.New(kgo.SeedBrokers(f.Seeds()...))
	site.Must(t, err)
	t.Cleanup(txns.Close)
	w := &workload{fleet: f, txns: txns}
	producer := f.Connect(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.stopProducer = f.background(func(ctx context.Context) { w.produce(ctx, producer) })
	w.source, w.view = startGroupReader(f, orders, 1), startGroupReader(f, ordersView, viewStride)
	w.checkpoint()
	return w
}

func (w *workload) produce(ctx context.Context, cl *kgo.Client) {
	for n := int64(0); ctx.Err() == nil; n++ {
		region := "us"
		if n%viewStride == 0 {
			region = "eu"
		}
		for p := range int32(partitions) {
			cl.Produce(w.T.Context(), &kgo.Record{
				Topic: orders, Partition: p, Key: []byte(keyOf(p, n)), Value: []byte(strings.Repeat("v", 200)),
				Headers: []kgo.RecordHeader{{Key: "region", Value: []byte(region)}},
			}, func(r *kgo.Record, err error) {
				if w.T.Context().Err() == nil && (err != nil || r.Offset != n) {
					w.T.Errorf("record %s was acknowledged at offset %d: %v", r.Key, r.Offset, err)
				}
				w.acked[p].Add(1)
			})
		}
		time.Sleep(5 * time.Millisecond)
	}
	ctx, cancel := context.WithTimeout(w.T.Context(), site.Patience)
	defer cancel()
	if err := cl.Flush(ctx); err != nil {
		w.T.Errorf("flush: %v", err)
	}
}

// checkpoint verifies the state that the previous checkpoint left, and leaves new state for the next: a
// prepared transaction and a committed offset. It also waits until producer and consumers have progressed.
func (w *workload) checkpoint() {
	w.T.Helper()
	if w.checkpoints > 0 {
		w.completePayment()
		w.checkBookmark()
	}
	w.checkpoints++
	w.preparePayment()
	var offsets kadm.Offsets
	offsets.AddOffset(orders, 0, int64(w.checkpoints), -1)
	adm := kadm.NewClient(w.Connect())
	w.Eventually(func() error { return adm.CommitAllOffsets(w.T.Context(), "bookmark", offsets) })
	for p := range int32(partitions) {
		end := w.acked[p].Load() + 2*viewStride
		w.source.await(p, end)
		w.view.await(p, end)
		w.checkLookup(p, 0, end/2, end-1)
	}
}

func (w *workload) checkBookmark() {
	adm := kadm.NewClient(w.Connect())
	var offsets kadm.OffsetResponses
	w.Eventually(func() (err error) {
		offsets, err = adm.FetchOffsets(w.T.Context(), "bookmark")
		return err
	})
	if got, _ := offsets.Lookup(orders, 0); got.At != int64(w.checkpoints) {
		w.T.Fatalf("committed offset %+v, want %d", got, w.checkpoints)
	}
}

func (w *workload) paymentID() string { return fmt.Sprint("payment-", w.checkpoints) }

func (w *workload) preparePayment() {
	ctx, cancel := context.WithTimeout(w.T.Context(), site.Patience)
	defer cancel()
	cl := w.Connect(kgo.TransactionalID(w.paymentID()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.Must(cl.BeginTransaction())
	var records []*kgo.Record
	for p := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: ledger, Partition: p, Key: []byte(w.paymentID())})
	}
	w.Must(cl.ProduceSync(ctx, records...).FirstErr())
	var err error
	w.token, err = w.txns.Prepare(ctx, cl)
	w.Must(err)
}

// completePayment commits the prepared transaction, except that it aborts every third.
func (w *workload) completePayment() {
	ctx, cancel := context.WithTimeout(w.T.Context(), site.Patience)
	defer cancel()
	commit := w.checkpoints%3 != 0
	w.Must(w.txns.Complete(ctx, w.paymentID(), w.token, commit))
	if commit {
		w.committedPayments = append(w.committedPayments, w.paymentID())
	}
}

// checkLookup finds records by key, and waits until the key index covers each.
func (w *workload) checkLookup(partition int32, offsets ...int64) {
	finder := ask.New(w.Connect(kgo.MaxVersions(ask.Versions())))
	for _, n := range offsets {
		key := keyOf(partition, n)
		w.Eventually(func() error {
			a, err := finder.Find(w.T.Context(), ask.Query{Topic: orders, Value: []byte(key), Partitions: []int32{partition}})
			if err != nil {
				return err
			}
			if a.Complete && (len(a.Records) != 1 || int64(a.Records[0].ID.Offset) != n) {
				w.T.Fatalf("lookup of %s: %+v", key, a)
			}
			covers := func(r ask.Range) bool { return int64(r.From) <= n && n < int64(r.To) }
			if !a.Complete || !slices.ContainsFunc(a.Partitions[0].Indexed, covers) {
				return fmt.Errorf("lookup of %s is incomplete or did not use the index: %+v", key, a)
			}
			return nil
		})
	}
}

// finish stops the load and compares the whole content of each topic with what was acknowledged.
func (w *workload) finish() {
	w.T.Helper()
	w.completePayment()
	w.checkBookmark()
	w.stopProducer()
	for p := range int32(partitions) {
		end := w.acked[p].Load()
		w.source.await(p, end)
		w.view.await(p, end)
		var all, matching []string
		for n := range end {
			if all = append(all, keyOf(p, n)); n%viewStride == 0 {
				matching = append(matching, keyOf(p, n))
			}
		}
		w.wantKeys(ledger, p, w.committedPayments, w.appendEnd(ledger, p))
		last := w.appendEnd(orders, p)
		w.wantKeys(orders, p, all, last)
		w.wantKeys(ordersView, p, matching, last)
	}
	w.source.stop()
	w.view.stop()
	w.T.Logf("%d records acknowledged per partition, %d prepared transactions", w.acked[0].Load(), w.checkpoints)
}

// endKey marks the record at which the final read of a partition stops.
const endKey = "end"

func (w *workload) appendEnd(topic string, partition int32) (offset int64) {
	record := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(endKey),
		Headers: []kgo.RecordHeader{{Key: "region", Value: []byte("eu")}}}
	w.Must(w.Connect(kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(w.T.Context(), record).FirstErr())
	return record.Offset
}

// wantKeys compares the keys of the committed records before an offset.
func (w *workload) wantKeys(topic string, partition int32, want []string, end int64) {
	cl := w.Connect(kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}))
	ctx, cancel := context.WithTimeout(w.T.Context(), site.Patience)
	defer cancel()
	var got []string
	for at := int64(-1); at < end; {
		fetches := cl.PollFetches(ctx)
		w.Must(fetches.Err())
		for r := range fetches.RecordsAll() {
			if at = r.Offset; at < end {
				got = append(got, string(r.Key))
			}
		}
	}
	if !slices.Equal(got, want) {
		w.T.Errorf("%s-%d has %d records, want %d: %.300s", topic, partition, len(got), len(want), strings.Join(got, " "))
	}
}

// groupReader is a member of a consumer group that expects every stride-th offset of a topic. The group
// may deliver a record again, but never one below a committed offset, and it never skips one.
type groupReader struct {
	*fleet
	stride    int64
	next      [partitions]atomic.Int64
	committed [partitions]int64
	stop      func()
}

func startGroupReader(f *fleet, topic string, stride int64) *groupReader {
	g := &groupReader{fleet: f, stride: stride}
	cl := f.Connect(kgo.ConsumerGroup("stride-"+strconv.FormatInt(stride, 10)), kgo.ConsumeTopics(topic),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.HeartbeatInterval(300*time.Millisecond))
	g.stop = f.background(func(ctx context.Context) {
		for ctx.Err() == nil && !f.T.Failed() {
			records := cl.PollFetches(ctx).Records()
			g.check(records)
			if cl.CommitRecords(ctx, records...) == nil {
				for _, r := range records {
					g.committed[r.Partition] = r.Offset + 1
				}
			}
			cl.AllowRebalance()
			time.Sleep(20 * time.Millisecond)
		}
	})
	return g
}

func (g *groupReader) check(records []*kgo.Record) {
	for _, r := range records {
		next, committed := g.next[r.Partition].Load(), g.committed[r.Partition]
		if string(r.Key) == endKey {
			continue
		}
		if r.Offset > next || r.Offset < committed || r.Offset%g.stride != 0 || string(r.Key) != keyOf(r.Partition, r.Offset) {
			g.T.Errorf("%s: record %s at offset %d; expected offset %d, committed %d", r.Topic, r.Key, r.Offset, next, committed)
			return
		}
		g.next[r.Partition].Store(max(next, r.Offset+g.stride))
	}
}

// await waits until the group has consumed every expected record before an offset.
func (g *groupReader) await(partition int32, end int64) {
	g.T.Helper()
	g.Eventually(func() error {
		if next := g.next[partition].Load(); next < end && !g.T.Failed() {
			return fmt.Errorf("the group with stride %d is at offset %d of partition %d, want %d", g.stride, next, partition, end)
		}
		return nil
	})
	if g.T.Failed() {
		g.T.FailNow()
	}
}
