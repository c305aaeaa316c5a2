package transactions

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// noticedWithin is how soon a transaction whose time is over is ended (G12).
const noticedWithin = 10 * time.Second

// audit asks for the ends of all partitions, and for transactions that are open for too long.
func (l *Load) audit() {
	cl, err := l.client()
	if err != nil {
		l.fail("auditor: %w", err)
		return
	}
	defer cl.Close()
	admin := kadm.NewClient(cl)
	late := map[string]time.Time{} // since when a transaction has been seen to be overdue
	for n := 0; l.reading.Err() == nil; n++ {
		l.auditEnds(admin)
		if n%10 == 0 {
			l.auditOpen(admin, late)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (l *Load) auditEnds(admin *kadm.Client) {
	for _, q := range []struct {
		ask func(context.Context, ...string) (kadm.ListedOffsets, error)
		to  *[]Answer
	}{{admin.ListCommittedOffsets, &l.r.history.Stable}, {admin.ListEndOffsets, &l.r.history.Latest}} {
		ctx, cancel := context.WithTimeout(l.reading, 10*time.Second)
		start := l.r.tick()
		offsets, err := q.ask(ctx, l.o.In, l.o.Out)
		end := l.r.tick()
		cancel()
		if err != nil {
			continue
		}
		offsets.Each(func(o kadm.ListedOffset) {
			if o.Err == nil {
				*q.to = append(*q.to, Answer{Place{Topic: o.Topic, Partition: o.Partition}, o.Offset, start, end})
			}
		})
	}
}

// auditOpen notes transactions that stay open although their time is over and their coordinator answers. Who does
// not answer cannot end them, and begins anew.
func (l *Load) auditOpen(admin *kadm.Client, late map[string]time.Time) {
	ctx, cancel := context.WithTimeout(l.reading, 10*time.Second)
	defer cancel()
	all, err := admin.DescribeTransactions(ctx)
	if err != nil {
		clear(late)
		return
	}
	now := time.Now()
	overdue := map[string]bool{}
	for id, t := range all {
		since := time.UnixMilli(t.StartTimestamp).Add(time.Duration(t.TimeoutMillis) * time.Millisecond)
		if t.Err != nil || t.State != "Ongoing" || now.Before(since) {
			continue
		}
		name := fmt.Sprintf("%s since %d", id, t.StartTimestamp)
		overdue[name] = true
		if late[name].IsZero() {
			late[name] = now
		}
		if d := now.Sub(late[name]); d > noticedWithin {
			l.r.history.Overdue = append(l.r.history.Overdue, fmt.Sprintf("%s, %s after its timeout", name, now.Sub(since).Round(time.Second)))
			late[name] = now
		}
	}
	for name := range late {
		if !overdue[name] {
			delete(late, name)
		}
	}
}
