package transactions

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// copyist is a copier: a member of the group that reads, writes and commits its offsets in transactions.
type copyist struct {
	l    *Load
	id   int32
	next int64
	life int
}

func (c *copyist) run() {
	for c.l.copying.Err() == nil {
		if err := c.live(); err != nil {
			time.Sleep(20 * time.Millisecond)
		}
	}
}

// live is the life of one client; it ends by an error, or as a process that is killed.
func (c *copyist) live() error {
	c.life++
	s, err := kgo.NewGroupTransactSession(append(c.l.options(),
		kgo.TransactionalID(fmt.Sprint("copier-", c.id)), kgo.TransactionTimeout(c.l.o.Timeout),
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(c.l.o.In), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(500*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
	)...)
	if err != nil {
		return err
	}
	defer s.Close()
	for n := 0; c.l.copying.Err() == nil && n < 500; {
		fetches := s.PollRecords(c.l.copying, 100)
		if fetches.NumRecords() == 0 {
			continue
		}
		n++
		if err := c.copy(s, fetches); err != nil {
			return err
		}
	}
	return nil
}

// copy is one transaction.
func (c *copyist) copy(s *kgo.GroupTransactSession, fetches kgo.Fetches) error {
	if err := s.Begin(); err != nil {
		return err
	}
	t := c.l.r.begin(c.id, c.next)
	c.next++
	out := sender{l: c.l, cl: s, t: t}
	fetches.EachRecord(func(r *kgo.Record) {
		p := Place{Topic: r.Topic, Partition: r.Partition}
		e := decode(p, r.Offset, r.Value)
		t.Reads = append(t.Reads, e.ID)
		out.send(c.l.r.history.Copies[p], e.ID, 60)
	})
	sent := out.wait()
	if errors.Is(sent, errStuck) {
		return sent
	}
	commit := sent == nil
	if commit {
		t.Asked = c.l.r.tick()
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	committed, err := s.End(ctx, kgo.TransactionEndTry(commit))
	if committed {
		t.Committed = true
		c.l.r.committed.Add(1)
	}
	return err
}
