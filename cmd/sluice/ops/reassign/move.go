package reassign

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/kafkaproto/seen"
)

// Move is the reassignment of one partition.
type Move struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from"` // the preferred leader first
	To        []int32 `json:"to"`
	// CopyBytes is the size of the new replicas, or -1 if it is unknown.
	CopyBytes int64  `json:"copy_bytes"`
	Why       string `json:"why"`
	// Degraded marks a new order under sluice.leader.racks while a replica is out of sync. That replica may be down, so
	// the caller must neither elect it nor wait for it.
	Degraded bool `json:"-"`
}

// Sizes is the result of logdirs.Sizes.
type Sizes = map[ops.Partition]int64

// Name identifies the partition.
func (m Move) Name() cluster.Name { return cluster.Name{Topic: m.Topic, Number: m.Partition} }

// Added returns the brokers that get a replica.
func (m Move) Added() []int32 {
	return slices.DeleteFunc(slices.Clone(m.To), func(id int32) bool { return slices.Contains(m.From, id) })
}

// IsReordered reports whether a move to other brokers has reached them, but in another order.
func (m Move) IsReordered(replicas []int32) bool {
	isTarget := func(ids []int32) bool {
		return slices.Equal(slices.Sorted(slices.Values(ids)), slices.Sorted(slices.Values(m.To)))
	}
	return !isTarget(m.From) && isTarget(replicas) && !slices.Equal(replicas, m.To)
}

// Weighed returns the move with its CopyBytes.
func (m Move) Weighed(sizes Sizes) Move {
	size, known := sizes[ops.Partition(m.Name())]
	if m.CopyBytes = size * int64(len(m.Added())); !known && len(m.Added()) > 0 {
		m.CopyBytes = -1
	}
	return m
}

// String describes the move in one line.
func (m Move) String() string {
	what := fmt.Sprintf("%s: %s -> %s", m.Name(), idList(m.From), idList(m.To))
	switch {
	case m.CopyBytes == 0:
		what += ", copies nothing"
	case m.CopyBytes > 0:
		what += ", copies " + wording.Bytes(m.CopyBytes)
	}
	if m.Why != "" {
		what += ": " + m.Why
	}
	return what
}

func idList(ids []int32) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ",")
}

// Start submits moves. Sluice rejects one whose partition is no longer assigned to From, and starts the others.
func Start(ctx context.Context, c *ops.Client, all []Move) error {
	return Send(ctx, c, kmsg.NewPtrAlterPartitionAssignmentsRequest(), all, func(n cluster.Name, err error, message string) error {
		return ops.Explain("reassign "+n.String(), err, message)
	})
}

// Send is Start with the caller's request options. rejected returns the error for a rejected move, or nil to ignore it.
func Send(
	ctx context.Context, c *ops.Client, req *kmsg.AlterPartitionAssignmentsRequest, all []Move,
	rejected func(n cluster.Name, err error, message string) error,
) error {
	if len(all) == 0 {
		return nil
	}
	topics := make(map[string]int)
	for _, m := range all {
		at, ok := topics[m.Topic]
		if !ok {
			at = len(req.Topics)
			topics[m.Topic] = at
			t := kmsg.NewAlterPartitionAssignmentsRequestTopic()
			t.Topic = m.Topic
			req.Topics = append(req.Topics, t)
		}
		p := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
		if p.Partition, p.Replicas = m.Partition, m.To; m.To != nil {
			seen.Put(&p.UnknownTags, m.From)
		}
		req.Topics[at].Partitions = append(req.Topics[at].Partitions, p)
	}
	resp, err := retry.Value(ctx, func() (*kmsg.AlterPartitionAssignmentsResponse, error) {
		resp, err := req.RequestWith(ctx, c.Client)
		if err != nil {
			return nil, err
		}
		return resp, kerr.ErrorForCode(resp.ErrorCode)
	})
	if err != nil {
		return ops.Explain("reassign partitions", err, "")
	}
	var errs []error
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				errs = append(errs, rejected(cluster.Name{Topic: t.Topic, Number: p.Partition}, err, *cmp.Or(p.ErrorMessage, new(""))))
			}
		}
	}
	return errors.Join(errs...)
}

// Cancel restores the replicas that a partition had before its reassignment.
func Cancel(ctx context.Context, c *ops.Client, n cluster.Name) error {
	return Send(ctx, c, kmsg.NewPtrAlterPartitionAssignmentsRequest(), []Move{{Topic: n.Topic, Partition: n.Number}},
		func(n cluster.Name, err error, message string) error {
			return ops.Explain("cancel the reassignment of "+n.String(), err, message)
		})
}
