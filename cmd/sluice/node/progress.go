package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

// An offset that the samples show at the same place for stalledAfter, with records after it, is a problem.
const progressInterval, stalledAfter = 4 * time.Second, 11 * time.Second

// progressWatch finds the partitions whose clients keep waiting at one offset. One goroutine samples, and any may read.
type progressWatch struct {
	clock  clock.Clock
	config *config.Resolver
	engine *engine.Engine
	tasks  *task.Group

	since atomic.Pointer[map[heldOffset]time.Duration] // monotonic
	list  atomic.Pointer[[]health.Problem]

	copies copyWatch
}

// holdCause is what the records after a heldOffset wait for.
type holdCause int8

const (
	heldByMajority    holdCause = iota // the offset is a high watermark below the log end
	heldByMinInSync                    // it ends the oldest committed write that waits for more replicas
	heldByTransaction                  // it is a last stable offset below the high watermark
)

// heldOffset is an offset at which clients wait.
type heldOffset struct {
	partition *engine.Partition
	offset    kafkaproto.Offset
	cause     holdCause
}

// heldAt returns the offset at which a partition's clients wait for a cause now, if they do.
func heldAt(p *engine.Partition, cause holdCause) (offset kafkaproto.Offset, held bool) {
	hw := p.HighWatermark()
	switch cause {
	case heldByMinInSync:
		return p.AwaitsMinInSync()
	case heldByTransaction:
		stable := p.LastStable()
		return stable, stable < hw
	default:
		return hw, hw < p.LogEnd()
	}
}

func (h heldOffset) holds() bool {
	offset, held := heldAt(h.partition, h.cause)
	return held && offset == h.offset
}

// watchProgress starts to sample. From then on the node reports problems.
func (n *Node) watchProgress() {
	w := &progressWatch{clock: n.o.Machine.clock(), config: n.config, engine: n.engine, tasks: task.NewGroup(n.o.Machine.clock(), nil)}
	n.progress.Store(w)
	w.tasks.Loop(func(context.Context) time.Duration {
		w.sample()
		w.list.Store(new(health.Merge(append(n.problems(), n.queueProblems()...))))
		return progressInterval
	})(0)
	w.tasks.Loop(func(context.Context) time.Duration { // It reads segments, so a stalled disk would stop the loop that reports it.
		w.copies.sample(n.controller.Image(), n.engine, sendThrottle(n.config.Broker(), n.controller.NodeID()), w.clock.Steady())
		return progressInterval
	})(0)
	w.tasks.Loop(n.countLogFiles)(0)
	w.tasks.Loop(n.logSharedAddresses())(0)
	w.tasks.Loop(n.noteCatchUp)(time.Second)
	if !n.o.Static.IsDedicatedController() {
		w.tasks.Loop((&tokenExpiry{n: n}).run)(0)
	}
}

func (w *progressWatch) close() {
	if w != nil {
		w.tasks.Close()
	}
}

// sample includes followers, so that a failover does not reset the age of a transaction.
func (w *progressWatch) sample() {
	since, before := make(map[heldOffset]time.Duration), load(&w.since)
	for _, p := range w.engine.All() {
		for _, cause := range [...]holdCause{heldByMajority, heldByMinInSync, heldByTransaction} {
			offset, held := heldAt(p, cause)
			if !held {
				continue
			}

			h := heldOffset{partition: p, offset: offset, cause: cause}
			first, known := before[h]
			if !known {
				first = w.clock.Steady()
			}
			since[h] = first
		}
	}
	w.since.Store(&since)
}

func (w *progressWatch) problems(img *meta.Image) (all []health.Problem) {
	for h, since := range load(&w.since) {
		age, tp := w.clock.Steady()-since, h.partition.TP()
		if age < stalledAfter || !h.partition.Leadership().Leading || w.engine.ByID(h.partition.ID()) != h.partition || !h.holds() {
			continue
		}
		p := health.Problem{
			Kind: "commit_stalled", Text: "written records are not committed, so producers and consumers wait",
			Remedy: "check that a majority of the replicas is running, connected and able to write to its disks",
		}
		if h.cause == heldByMinInSync {
			p.Text = "written records have not reached min.insync.replicas, so acks=all producers wait"
			p.Remedy = "check that each replica is running, connected and able to write to its disks, or lower min.insync.replicas"
		}
		transaction := h.cause == heldByTransaction
		if transaction {
			p = health.Problem{
				Kind: "transaction_open", Text: "read_committed consumers wait for an open transaction",
				Remedy: `find it with "sluice txn list"; if its producer is gone, end it with "sluice txn abort ID", or with ` +
					`"sluice txn complete" if it is prepared`,
			}
		}
		if transaction && age > w.config.Broker().Txn.MaxTimeout {
			p.Kind = "transaction_hung"
			p.Text = "read_committed consumers wait for a transaction that is older than transaction.max.timeout.ms"
		}
		if link := img.Mirrored(tp.Topic); transaction && link != nil { // This cluster does not coordinate the transaction.
			p.Remedy = `end the transaction on the source, and let the mirror copy its end; see "sluice mirror status ` + link.Mirror + `"`
		}
		p.Topics = []string{fmt.Sprintf("%s/%d", tp.Topic, tp.Partition)}
		all = append(all, p)
	}
	return append(all, w.copies.problems()...)
}

// recent returns the node's problems as of the last sample.
func (w *progressWatch) recent() []health.Problem { return load(&w.list) }

func load[T any](p *atomic.Pointer[T]) (value T) {
	if stored := p.Load(); stored != nil {
		value = *stored
	}
	return value
}
