package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// ordering says what may be served on a connection while one of its requests has no response.
type ordering int8

const (
	// pipelined lets everything follow. The request only reads, or the reader hands it to its log or coordinator.
	pipelined ordering = iota
	// sameKeyOnly lets requests of the same API follow. The controller executes them in order, and commits them together.
	sameKeyOnly
	// exclusive lets nothing follow. The request takes effect on another goroutine, or in several steps.
	exclusive
)

func orderingOf(body kmsg.Request) ordering {
	changes := false
	switch req := body.(type) {
	case *kmsg.CreateTopicsRequest, *kmsg.DeleteTopicsRequest, *kmsg.CreatePartitionsRequest, *kmsg.CreateACLsRequest,
		*kmsg.DeleteACLsRequest, *kmsg.AlterConfigsRequest, *kmsg.IncrementalAlterConfigsRequest, *kmsg.AlterClientQuotasRequest,
		*kmsg.AlterUserSCRAMCredentialsRequest, *kmsg.CreateDelegationTokenRequest, *kmsg.AlterPartitionAssignmentsRequest,
		*kmsg.UpdateFeaturesRequest, *kmsg.UnregisterBrokerRequest, *kmsg.UnregisterControllerRequest:
		return sameKeyOnly
	case *kmsg.DeleteRecordsRequest, *kmsg.WriteTxnMarkersRequest, *kmsg.ElectLeadersRequest, *kmsg.AddRaftVoterRequest,
		*kmsg.RemoveRaftVoterRequest, *kmsg.RenewDelegationTokenRequest, *kmsg.ExpireDelegationTokenRequest,
		*kmsg.DeleteGroupsRequest, *kmsg.AlterShareGroupOffsetsRequest, *kmsg.DeleteShareGroupOffsetsRequest:
		changes = true
	case *kmsg.TxnOffsetCommitRequest: // The broker may repeat it, and must not overwrite a later commit.
		changes = true
	case *mirrors.Request:
		changes = req.Action != mirrors.Describe && req.Action != mirrors.Check && req.Action != mirrors.Preview
	case *restore.Request:
		changes = req.Action == restore.Start || req.Action == restore.Cancel
	case *remotestorage.Request:
		changes = req.Action == remotestorage.Claim || req.Action == remotestorage.Prune || req.Action == remotestorage.PruneTopic
	}
	if changes {
		return exclusive
	}
	return pipelined
}

// requestOrder keeps a connection's requests from overtaking an administrative change. Only the reader uses it.
type requestOrder struct {
	unanswered []chan struct{} // each is closed with the response to a change
	key        int16           // of those changes
	ordering   ordering
}

// await waits for the changes that a request must follow. It returns false if the connection stops first.
func (o *requestOrder) await(r *Request) bool {
	for len(o.unanswered) > 0 {
		select {
		case <-o.unanswered[0]:
		default:
			if o.ordering == sameKeyOnly && o.key == r.Key {
				return true
			}
			if !r.Await(o.unanswered[0]) {
				return false
			}
		}
		o.unanswered = o.unanswered[1:]
	}
	return true
}

// begin registers a decoded request before its handler runs.
func (o *requestOrder) begin(r *Request) {
	order := orderingOf(r.Body)
	if order == pipelined || r.broker.Scheduler != nil { // A simulation has one goroutine, which must not wait.
		return
	}

	r.answered = make(chan struct{})
	o.unanswered = append(o.unanswered, r.answered)
	o.key = r.Key
	o.ordering = order
}
