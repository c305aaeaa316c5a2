package transactions

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

// writer is a transactional producer, in one process after the other.
type writer struct {
	l    *Load
	id   int32
	old  bool
	rng  *rand.Rand
	next int64 // transaction
	name int   // of its transactional id: how many were left behind
	at   map[Place]int64
}

// errDied is why a process ends in the midst of a transaction.
var errDied = errors.New("died")

func (w *writer) run() {
	for w.l.writing.Err() == nil {
		if err := w.live(); err != nil && !errors.Is(err, errDied) {
			// The client is of no use any longer: it was fenced by its transaction's timeout, say.
			time.Sleep(20 * time.Millisecond)
		}
	}
}

// live is the life of one process. The next one takes over its transactional id, and with it what is open, or lets
// it time out.
func (w *writer) live() error {
	o := []kgo.Opt{
		kgo.TransactionalID(fmt.Sprintf("writer-%d-%d", w.id, w.name)), kgo.TransactionTimeout(w.l.o.Timeout),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ConsumePartitions(w.l.from(w.l.o.In, w.at)),
	}
	if w.old {
		o = append(o, kgo.MaxVersions(kversion.V3_7_0()))
	}
	cl, err := w.l.client(o...)
	if err != nil {
		return err
	}
	defer cl.Close()
	sessions := map[Place]*Session{}
	for p, at := range w.at {
		sessions[p] = w.l.r.session(p, at)
	}
	defer func() {
		for p, s := range sessions {
			if n := len(s.Entries); n > 0 {
				w.at[p] = s.Entries[n-1].Offset + 1
			}
		}
	}()
	for w.l.writing.Err() == nil {
		if err := w.transact(cl, sessions); err != nil {
			return err
		}
		if w.l.o.Pause > 0 {
			time.Sleep(time.Duration(w.rng.Int64N(int64(w.l.o.Pause))))
		}
	}
	return nil
}

// transact is one transaction. An error ends the process.
func (w *writer) transact(cl *kgo.Client, sessions map[Place]*Session) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	t := w.l.r.begin(w.id, w.next)
	w.next++
	s := sender{l: w.l, cl: cl, t: t}
	for range 1 + w.rng.IntN(4) {
		if w.rng.IntN(4) == 0 {
			ctx, cancel := context.WithTimeout(w.l.reading, 20*time.Millisecond)
			w.l.note(cl.PollRecords(ctx, 50), sessions, func(e Entry) { t.Reads = append(t.Reads, e.ID) })
			cancel()
			continue
		}
		for range 1 + w.rng.IntN(3) {
			p := Place{Topic: w.l.o.In, Partition: w.rng.Int32N(w.l.o.Partitions)}
			s.send(p, nobodys, 60+w.rng.IntN(200))
		}
	}
	if n := w.rng.IntN(100); n == 0 {
		w.name++ // nobody takes this one over
		return errDied
	} else if n < 3 {
		return errDied
	}
	sent := s.wait()
	if errors.Is(sent, errStuck) {
		return sent
	}
	if sent != nil || w.rng.IntN(6) == 0 {
		w.l.r.aborted.Add(1)
		return end(cl, kgo.TryAbort)
	}
	t.Asked = w.l.r.tick()
	err := end(cl, kgo.TryCommit)
	if err == nil {
		t.Committed = true
		w.l.r.committed.Add(1)
		return nil
	}
	return errors.Join(err, end(cl, kgo.TryAbort))
}

// patience is longer than any fault lasts.
const patience = time.Minute

func end(cl *kgo.Client, how kgo.TransactionEndTry) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if how == kgo.TryAbort {
		if err := cl.AbortBufferedRecords(ctx); err != nil {
			return err
		}
	}
	return cl.EndTransaction(ctx, how)
}

// sender sends the records of one transaction.
type sender struct {
	l  *Load
	cl interface {
		Produce(context.Context, *kgo.Record, func(*kgo.Record, error))
	}
	t       *Txn
	pending sync.WaitGroup

	mu     sync.Mutex
	failed error
	acks   []Write // of t's writes, by Index
}

func (s *sender) send(p Place, of ID, size int) {
	i := len(s.t.Writes)
	s.t.Writes = append(s.t.Writes, Write{Place: p, Index: i, Of: of, Start: s.l.r.tick(), Offset: -1})
	s.pending.Add(1)
	s.cl.Produce(context.Background(), &kgo.Record{
		Topic: p.Topic, Partition: p.Partition, Value: encode(p, ID{s.t.Writer, s.t.Number, i}, of, size),
	}, func(r *kgo.Record, err error) {
		defer s.pending.Done()
		s.mu.Lock()
		defer s.mu.Unlock()
		if err != nil {
			s.failed = err
			return
		}
		s.acks = append(s.acks, Write{Index: i, Offset: r.Offset, End: s.l.r.tick()})
	})
}

// errStuck is why a client is given up that gets no answer for longer than any fault lasts.
var errStuck = errors.New("records are neither acknowledged nor refused")

// wait returns when all was acknowledged, or with what has become of the rest.
func (s *sender) wait() error {
	all := make(chan struct{})
	go func() { // ends with the client at the latest
		s.pending.Wait()
		close(all)
	}()
	var stuck error
	select {
	case <-all:
	case <-time.After(patience):
		stuck = errStuck
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.acks {
		s.t.Writes[a.Index].Offset, s.t.Writes[a.Index].End = a.Offset, a.End
	}
	return errors.Join(stuck, s.failed)
}
