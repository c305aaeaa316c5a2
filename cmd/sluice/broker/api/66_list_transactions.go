package api

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/coverage"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// listTransactions answers key 66, versions 0 to 2: the transactional ids that this broker coordinates
// (row 71). v1 filters by how long a transaction is open (KIP-994), v2 by a pattern of the id.
// ACL: Describe TransactionalId.
func (b *Broker) listTransactions(r *Request) {
	req := r.Body.(*kmsg.ListTransactionsRequest)
	resp := kmsg.NewPtrListTransactionsResponse()
	var pattern *regexp.Regexp
	if req.TransactionalIDPattern != nil && *req.TransactionalIDPattern != "" {
		var err error
		if pattern, err = regexp.Compile("^(?:" + *req.TransactionalIDPattern + ")$"); err != nil {
			resp.ErrorCode = kerr.InvalidRegularExpression.Code
			r.Respond(resp)
			return
		}
	}
	for _, s := range req.StateFilters {
		if !slices.Contains(txnStates, s) {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, s)
		}
	}
	slices.Sort(req.StateFilters)
	slices.Sort(req.ProducerIDFilters)
	now := b.nowMs()
	match := func(d *coordinator.Description) bool {
		if len(d.ID) > coordinator.MaxIDBytes { // Java clients could not decode the response
			return false
		}
		open := d.Status == coordinator.Ongoing || d.Status == coordinator.PrepareCommit || d.Status == coordinator.PrepareAbort
		return passes(req.StateFilters, d.Status.String()) && passes(req.ProducerIDFilters, int64(d.Producer.ID)) &&
			(r.Version < 1 || req.DurationFilterMillis < 0 || open && now-d.StartedMs > req.DurationFilterMillis) &&
			(pattern == nil || pattern.MatchString(d.ID))
	}
	respond := func(all []coordinator.Description, err error) {
		if resp.ErrorCode = kafkaproto.Code(err); err == nil {
			for i := range all {
				s := kmsg.NewListTransactionsResponseTransactionState()
				s.TransactionalID, s.ProducerID, s.TransactionState = all[i].ID, int64(all[i].Producer.ID), all[i].Status.String()
				resp.TransactionStates = append(resp.TransactionStates, s)
			}
		}
		r.Respond(resp)
	}

	if !coverage.Requested(&req.UnknownTags) {
		b.Txns.List(match, respond)
		return
	}
	b.Txns.ListConfirmed(match, func(all []coordinator.Description, shards coverage.Shards, err error) {
		shards.Put(&resp.UnknownTags)
		respond(all, err)
	})
}

// passes reports whether a sorted filter is empty or has a value. A linear search would block the coordinator.
func passes[T cmp.Ordered](filter []T, value T) bool {
	_, found := slices.BinarySearch(filter, value)
	return found || len(filter) == 0
}

// txnStates are Kafka's names; the last two are never seen from outside.
var txnStates = []string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence"}
