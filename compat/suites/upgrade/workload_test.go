package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/history"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/txn/twophase"
)

const (
	orders     = "orders"    // written continuously; has a key index
	ordersView = "orders-eu" // every viewStride-th record of orders
	ledger     = "ledger"    // written by prepared transactions
	partitions = 3
	viewStride = 10
)

// workload uses a fleet throughout a test. Package history writes and consumes orders. It has one writer, so the
// record at offset n has the key keyOf(n).
type workload struct {
	*fleet
	load *history.Load
	txns *twophase.Client

	viewNext          [partitions]int64 // the offset at which the view's group must resume
	checkpoints       int
	token             twophase.Token // of the transaction that the last checkpoint prepared
	committedPayments []string
}

func keyOf(offset int64) string { return fmt.Sprint("0/", offset) }

func startWorkload(f *fleet) *workload {
	t := f.T
	site.Must(t, f.createTopic(orders, partitions, "index.keys=key", "segment.ms=3000"))
	site.Must(t, f.createTopic(ordersView, -1, "view.source="+orders, "view.filter=key LIKE '%0'"))
	site.Must(t, f.createTopic(ledger, partitions))
	txns, err := twophase.New(kgo.SeedBrokers(f.Seeds()...))
	site.Must(t, err)
	t.Cleanup(txns.Close)
	o := history.Options{Seeds: f.Seeds(), Seed: 1, Writers: 1, Rate: 600, Members: 1}
	for p := range int32(partitions) {
		o.Places = append(o.Places, history.Place{Topic: orders, Partition: p})
	}
	w := &workload{fleet: f, load: history.Start(o), txns: txns}
	t.Cleanup(func() { w.load.Stop() })
	w.checkpoint()
	return w
}

// checkpoint verifies the state that the previous checkpoint left, and leaves new state for the next: a
// prepared transaction and committed offsets. It also waits until producer and consumers have progressed.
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
	ends := w.awaitProgress(adm)
	w.consumeView(ends)
	for p, end := range ends {
		w.checkLookup(int32(p), 0, end/2, end-1)
	}
}

// awaitProgress waits until the group of orders has committed records that are produced after the call.
func (w *workload) awaitProgress(adm *kadm.Client) (ends [partitions]int64) {
	w.Eventually(func() error {
		listed, err := adm.ListEndOffsets(w.T.Context(), orders)
		for p := range int32(partitions) {
			ends[p] = listed[orders][p].Offset + 2*viewStride
		}
		return cmp.Or(err, listed.Error())
	})
	w.Eventually(func() error {
		committed, err := adm.FetchOffsets(w.T.Context(), "members")
		for p, end := range ends {
			if at := committed[orders][int32(p)].At; err == nil && at < end {
				err = fmt.Errorf("the group is at offset %d of partition %d, want %d", at, p, end)
			}
		}
		return err
	})
	return ends
}

// consumeView joins the view's group, which must resume where it stopped, and reads and commits up to the ends.
func (w *workload) consumeView(ends [partitions]int64) {
	cl := w.Connect(kgo.ConsumerGroup("view"), kgo.ConsumeTopics(ordersView), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll())
	defer cl.CloseAllowingRebalance()
	ctx, cancel := context.WithTimeout(w.T.Context(), site.Patience)
	defer cancel()
	var read []*kgo.Record
	for p, end := range ends {
		for w.viewNext[p] < end {
			fetches := cl.PollFetches(ctx)
			w.Must(ctx.Err())
			for r := range fetches.RecordsAll() {
				if next := w.viewNext[r.Partition]; r.Offset != next || string(r.Key) != keyOf(next) {
					w.T.Fatalf("%s-%d: record %s at offset %d, want offset %d", r.Topic, r.Partition, r.Key, r.Offset, next)
				}
				w.viewNext[r.Partition] += viewStride
				read = append(read, r)
			}
		}
	}
	w.Eventually(func() error { return cl.CommitRecords(ctx, read...) })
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
		key := keyOf(n)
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
	w.load.StopWriters()
	w.Poll("the group to commit all records", func() bool { return len(w.load.Unread()) == 0 })
	w.Must(errors.Join(w.load.Stop()...))
	h, err := w.load.Finish()
	w.Must(err)
	for _, violation := range history.Check(h) {
		w.T.Error(violation)
	}
	for place, log := range h.Final {
		var matching []string
		for n := int64(0); n < log.End; n += viewStride {
			matching = append(matching, keyOf(n))
		}
		p := place.Partition
		w.wantKeys(ledger, p, w.committedPayments, w.appendEnd(ledger, p))
		w.wantKeys(ordersView, p, matching, w.appendEnd(orders, p))
	}
	w.T.Logf("%d records acknowledged, %d prepared transactions", w.load.Acked(), w.checkpoints)
}

// endKey marks the record at which the final read of a partition stops. It passes the view's filter.
const endKey = "end/0"

func (w *workload) appendEnd(topic string, partition int32) (offset int64) {
	record := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(endKey)}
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
