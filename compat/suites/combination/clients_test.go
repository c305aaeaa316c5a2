//go:build synctests

package combination

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/queuecheck"
	"github.com/sluicelog/sluice/compat/rigs/shareconsumer"
)

var transactionalIDs = []string{"a", "b"}

// sender is a producer that gives up after a time. The outcome of its records in flight is then unknown.
type sender struct {
	*kgo.Client
	ctx  context.Context
	stop context.CancelFunc
	open []*job // the jobs of its transaction
}

func (w *lossWorld) newSender(patience time.Duration, opts ...kgo.Opt) *sender {
	s := &sender{Client: w.connector()(append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(256<<10))...)}
	s.ctx, s.stop = context.WithTimeout(w.T.Context(), patience)
	context.AfterFunc(s.ctx, s.Close)
	return s
}

// send writes jobs in one call. A job in a transaction keeps its outcome until that ends.
func (s *sender) send(jobs ...*job) error {
	records := map[*kgo.Record]*job{}
	var ordered []*kgo.Record
	for _, j := range jobs {
		r := j.encode()
		records[r], ordered = j, append(ordered, r)
	}
	results := s.ProduceSync(s.ctx, ordered...)
	for _, r := range results {
		j := records[r.Record]
		if j.arrived = time.Now(); r.Err != nil {
			continue
		}
		j.offset, j.latest.offset = r.Record.Offset, r.Record.Offset
		if j.note("written at %s", j.latest); j.transaction == 0 {
			j.outcome, j.latest.marker = acknowledged, j.offset
		}
	}
	return results.FirstErr()
}

func (s *sender) end(commit bool) error {
	jobs := s.open
	s.open = nil
	err := s.EndTransaction(s.ctx, kgo.TransactionEndTry(commit))
	for _, j := range jobs {
		if commit && err == nil {
			j.outcome = acknowledged
		} else if commit {
			j.outcome = unknown
		}
	}
	return err
}

// newJob adds a job to the ledger. A delayed job is not due before the final drain.
func (w *lossWorld) newJob(p partition, matches, delayed bool, padding int) *job {
	id := fmt.Sprint(len(w.jobs.jobs))
	j := &job{
		write: write{
			record: record{id, id, "job-" + id + strings.Repeat(".", padding), -1}, partition: p,
			sent: time.Now().Truncate(time.Millisecond), matches: matches,
		},
		latest: place{p, unsettled, unsettled},
	}
	if delayed {
		j.notBefore = j.sent.Add(time.Hour)
		j.note("delayed")
	}
	if !matches {
		j.note("outside the filter")
	}
	w.jobs.add(j)
	return j
}

func (w *lossWorld) write(s *subject) {
	p := w.somePartitionOf(s)
	switch n := w.rng.IntN(20); {
	case n < 6:
		w.insist("a transaction in "+s.name, w.writeTransactions(p, false))
	case n == 6 && s.queue:
		w.insist("a write to "+s.name, w.writeJobs(s, p, 1200, false))
	default:
		w.insist("a write to "+s.name, w.writeJobs(s, p, pick(w, 3, 10, 25), n < 14))
	}
}

// writeJobs writes n jobs in one call, or each after the acknowledgement of the last.
func (w *lossWorld) writeJobs(s *subject, p partition, n int, singly bool) error {
	w.log("writing %d jobs to %s (singly: %t)", n, p, singly)
	producer, delays := w.newSender(stall), s.group["share.delay.header"] != unset && w.rng.IntN(2) == 0
	defer producer.stop()
	var batch []*job
	for i := range n {
		if batch = append(batch, w.newJob(p, w.rng.IntN(3) > 0, delays && w.rng.IntN(2) == 0, 0)); singly || i == n-1 {
			if err := producer.send(batch...); err != nil {
				return err
			}
			batch = nil
		}
	}
	return nil
}

// writeTransactions interleaves the transactions of two producers in one partition. With abandon, the transaction that
// began last stays open until endTransactions.
func (w *lossWorld) writeTransactions(p partition, abandon bool) error {
	w.log("writing transactions to %s (abandoning one: %t)", p, abandon)
	var producers []*sender
	for _, id := range transactionalIDs {
		producers = append(producers, w.newSender(stall, kgo.TransactionalID(id), kgo.TransactionTimeout(stall)))
		defer producers[len(producers)-1].stop()
	}
	var newest *sender
	used := map[*sender]bool{}
	for range 8 {
		producer := pick(w, producers...)
		used[producer] = true
		j := w.newJob(p, true, false, 0)
		if j.outcome = aborted; len(producer.open) > 0 {
			j.transaction = producer.open[0].transaction
		} else if err := producer.BeginTransaction(); err != nil {
			return err
		} else {
			w.transactions++
			j.transaction, newest = w.transactions, producer
		}
		j.note("in transaction %d", j.transaction)
		producer.open = append(producer.open, j)
		err := producer.send(j)
		if err == nil && w.rng.IntN(6) == 0 {
			err = producer.end(w.rng.IntN(3) > 0)
		}
		if err != nil {
			return err
		}
	}
	var err error
	for _, producer := range producers {
		if !used[producer] { // Its id may have an abandoned transaction, which would block readers until its timeout.
			w.log("a producer without records fences its predecessor")
			_, _, initErr := producer.ProducerID(w.T.Context())
			err = errors.Join(err, initErr)
		}
		if len(producer.open) > 0 && !(abandon && producer == newest) {
			err = errors.Join(err, producer.end(true))
		}
	}
	return err
}

// lastWrites audits, so that the ledger knows where each job is, and then adds writes that are under way when a loss begins.
func (w *lossWorld) lastWrites() {
	w.audit()
	s := pick(w, w.subjects...)
	if p := w.somePartitionOf(s); w.rng.IntN(2) == 0 {
		w.insist("a transaction in "+s.name, w.writeTransactions(p, true))
	} else {
		w.insist("a write to "+s.name, w.writeJobs(s, p, 40, true))
	}
}

// endTransactions restarts the transactional producers, which aborts what they had open.
func (w *lossWorld) endTransactions() {
	for _, id := range transactionalIDs {
		w.Eventually(func() error {
			producer := w.newSender(stall, kgo.TransactionalID(id), kgo.TransactionTimeout(stall))
			defer producer.stop()
			_, _, err := producer.ProducerID(producer.ctx)
			return err
		})
	}
	if w.mayHang {
		w.Eventually(w.abortHanging)
		w.mayHang = false
	}
}

// abortHanging does what docs/develop/transactions.md advises for the transactions whose end a recovery has lost.
func (w *lossWorld) abortHanging() error {
	admin := kadm.NewClient(w.connector()())
	defer admin.Close()
	topics, err := admin.ListTopicsWithInternal(w.T.Context())
	if err != nil {
		return err
	}
	described, err := admin.DescribeProducers(w.T.Context(), topics.TopicsSet())
	for _, p := range described.SortedPartitions() {
		err = errors.Join(err, p.Err)
		for _, producer := range p.ActiveProducers {
			if producer.CurrentTxnStartOffset < 0 {
				continue
			}
			marker := kadm.TxnMarkers{ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, CoordinatorEpoch: producer.CoordinatorEpoch}
			marker.Topics.Add(p.Topic, p.Partition)
			result, failure := admin.WriteTxnMarkers(w.T.Context(), marker)
			err = errors.Join(err, failure, fmt.Errorf("%s-%d has an open transaction: %+v: %+v", p.Topic, p.Partition, producer, result))
		}
	}
	return err
}

// work lets a worker accept or reject some or all of a queue's due jobs.
func (w *lossWorld) work(q *subject) {
	if rejects, limit := pick(w, 0, 30, 30, 100), pick(w, 5, 2000, 2000); !w.mayBeHeld(q) {
		w.consume(q, rejects, limit)
	}
}

// consume works until it has had a number of jobs, or the queue is idle. It writes probes until the first delivery, so a
// queue that delivers nothing is stuck.
func (w *lossWorld) consume(q *subject, rejectPercent, limit int) {
	const idle = 400 * time.Millisecond
	worker, prober := shareconsumer.New(q.name, q.name, w.connector()), w.newSender(2*stall)
	defer worker.Close()
	defer prober.stop()
	patience := stall
	if w.stalled[q.name] {
		patience = 10 * idle
	}
	rng := stream(w.rng.Uint64(), "acknowledgements") // the timing decides how many are drawn
	count, began, last := 0, time.Now(), time.Now()
	for count < limit && (count == 0 || time.Since(last) < idle) {
		for _, d := range worker.Step(w.T.Context(), func(int64) queuecheck.Ack {
			if rng.IntN(100) < rejectPercent {
				return queuecheck.Reject
			}
			return queuecheck.Accept
		}) {
			w.delivered(d)
			count, last = count+1, time.Now()
		}
		if count == 0 && time.Since(began) > patience {
			w.stalled[q.name] = true
			w.insist("delivery from "+q.name, fmt.Errorf("no job in %s", patience))
			return
		}
		if count == 0 && time.Since(last) > idle && !w.disksFull {
			_ = prober.send(w.newJob(partition{q.name, 0}, true, false, 0)) // the lack of a delivery reports a failure
			last = time.Now()
		}
	}
	w.log("a worker had %d jobs of %s, and rejected %d%%", count, q.name, rejectPercent)
}

func (w *lossWorld) delivered(d *queuecheck.Delivery) {
	switch j := w.jobs.byValue[d.Value]; {
	case j == nil:
		w.report(violation{phantom, fmt.Sprintf("in %s a worker has %.40q, which was never written", d.Group, d.Value)})
	case j.outcome == aborted && !j.cut:
		w.report(j.violates(phantom, "a worker has it, but its transaction was aborted"))
	case d.Ack == queuecheck.Accept:
		j.note("accepted at %d", d.Offset)
		j.end(byWorker)
	default:
		j.note("rejected at %d", d.Offset)
		j.failed = true
	}
}
