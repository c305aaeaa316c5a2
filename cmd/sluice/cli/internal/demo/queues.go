package demo

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/queues"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

// The queue emails always has a worker, so it shows jobs in flight and dead letters. A replay needs a queue without
// workers, so the worker of invoices joins only while there is a backlog.
const (
	emails   = "emails"
	invoices = "invoices"

	backlogCheckPeriod = 5 * time.Second
	invoiceIdleTimeout = 2 * time.Second
)

func (s *Shop) createQueues(ctx context.Context) error {
	for _, topic := range []topics.Spec{{Name: emails, Partitions: 2}, {Name: invoices, Partitions: 1}} {
		topic.Replicas = -1
		topic.Config = map[string]string{"segment.bytes": segmentBytes}
		spec := queues.Spec{Topic: topic, KeepFinished: new(time.Hour), MaxHeld: 4}
		if topic.Name == emails { // A queue keeps its dead letters until a redrive, which may never come.
			spec.Letters = map[string]string{"retention.bytes": retentionBytes, "segment.bytes": segmentBytes}
		}

		if _, err := queues.Create(ctx, s.admin, spec, false); err != nil {
			return err
		}
	}
	return nil
}

// workInvoices finishes the backlog, if there is one and the visitor runs no worker, and leaves the group.
func (s *Shop) workInvoices(ctx context.Context) error {
	group, err := groups.Lookup(ctx, s.admin, invoices, true)
	if err != nil || len(group.Members) > 0 {
		return err
	}
	positions, err := s.admin.Groups().Positions(ctx, group)
	if err != nil {
		return err
	}

	var backlog int64
	for _, p := range positions {
		backlog += max(p.Lag, 0)
	}
	if backlog == 0 {
		return nil
	}

	worker, err := s.admin.With(kgo.ClientID("invoicer"), kgo.WithContext(ctx), kgo.FetchMaxWait(tick),
		kgo.ShareGroup(invoices), kgo.ConsumeTopics(invoices))
	if err != nil {
		return err
	}
	defer worker.Close()

	for busy := true; busy; { // Each poll accepts the jobs of the previous one.
		poll, cancel := context.WithTimeout(ctx, invoiceIdleTimeout)
		busy = worker.PollFetches(poll).NumRecords() > 0
		cancel()
	}
	return nil
}
