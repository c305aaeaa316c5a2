package api

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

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
	var wg sync.WaitGroup
	for i, id := range req.TransactionalIDs {
		s := &resp.TransactionStates[i]
		s.Default()
		s.TransactionalID = id
		if id == "" {
			s.ErrorCode = kerr.InvalidRequest.Code
			continue
		}
		wg.Add(1)
		b.Txns.Describe(id, func(d *coordinator.Description, err error) {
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
	b.spawn(func() {
		wg.Wait()
		r.Respond(resp)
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
