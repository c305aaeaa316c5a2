package api

import (
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/phases"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// describeTransactions answers key 65, version 0: where transactional ids stand that this broker coordinates
// (row 70). Of those in two phases phases.TagState tells more. ACL: Describe TransactionalId.
func (b *Broker) describeTransactions(r *Request) {
	req := r.Body.(*kmsg.DescribeTransactionsRequest)
	req.TransactionalIDs = withoutRepeats(req.TransactionalIDs, func(id *string) string { return *id })
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	resp.TransactionStates = make([]kmsg.DescribeTransactionsResponseTransactionState, len(req.TransactionalIDs))
	for i, id := range req.TransactionalIDs {
		s := &resp.TransactionStates[i]
		s.Default()
		s.TransactionalID = id
	}
	partitions := int32(1)
	if t := b.Controller.Image().Topic(meta.TransactionState); t != nil {
		partitions = max(int32(len(t.Partitions)), 1)
	}
	b.spawn(func() {
		describeInWindows(resp.TransactionStates, partitions, b.describeTransaction)
		r.Respond(resp)
	})
}

// describesAtOnce keeps a large request from filling a coordinator's queue, which would reject the requests of all clients.
const describesAtOnce = 500

type describedTransaction = kmsg.DescribeTransactionsResponseTransactionState

// describeInWindows skips the later ids of an unavailable partition, because each window could wait for its commit timeout.
func describeInWindows(all []describedTransaction, partitions int32, describe func(*describedTransaction, *sync.WaitGroup)) {
	unavailable := make(map[int32]bool)
	for window := range slices.Chunk(all, describesAtOnce) {
		var wg sync.WaitGroup
		for i := range window {
			if s := &window[i]; unavailable[coord.PartitionOf(s.TransactionalID, partitions)] {
				s.ErrorCode = kerr.CoordinatorNotAvailable.Code
			} else {
				describe(s, &wg)
			}
		}
		wg.Wait()
		for _, s := range window {
			if s.ErrorCode == kerr.CoordinatorNotAvailable.Code {
				unavailable[coord.PartitionOf(s.TransactionalID, partitions)] = true
			}
		}
	}
}

func (b *Broker) describeTransaction(s *describedTransaction, wg *sync.WaitGroup) {
	if s.TransactionalID == "" {
		s.ErrorCode = kerr.InvalidRequest.Code
		return
	}
	wg.Add(1)
	b.Txns.Describe(s.TransactionalID, func(d *coordinator.Description, err error) {
		defer wg.Done()
		if err != nil {
			s.ErrorCode = kafkaproto.Code(err)
			return
		}
		s.State, s.TimeoutMillis, s.StartTimestamp = d.Status.String(), d.TimeoutMs, d.StartedMs
		s.ProducerID, s.ProducerEpoch = int64(d.Producer.ID), int16(d.Producer.Epoch)
		for _, tp := range d.Partitions {
			if n := len(s.Topics); n == 0 || s.Topics[n-1].Topic != tp.Topic {
				s.Topics = append(s.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: tp.Topic})
			}
			t := &s.Topics[len(s.Topics)-1]
			t.Partitions = append(t.Partitions, tp.Partition)
		}
		if d.PreparedMs > 0 || len(d.Outcomes) > 0 {
			s.UnknownTags.Set(phases.TagState, phasesOf(d).Append(nil))
		}
	})
}

func phasesOf(d *coordinator.Description) *phases.State {
	s := &phases.State{PreparedMs: d.PreparedMs}
	for _, o := range d.Outcomes {
		s.Outcomes = append(s.Outcomes, phases.Outcome{
			ProducerID: int64(o.Token.ID), Epoch: int16(o.Token.Epoch), Commit: o.Commit,
		})
	}
	return s
}
