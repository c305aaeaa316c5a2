package coverage

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Groups asks every broker once, and returns the groups sorted by name. With an error, some may be missing.
func Groups(ctx context.Context, cl *kgo.Client) ([]kadm.ListedGroup, error) {
	req := kmsg.NewPtrListGroupsRequest()
	Request(&req.UnknownTags)

	groups := make(kadm.ListedGroups)
	err := join("__consumer_offsets", cl.RequestSharded(ctx, req), func(from kgo.ResponseShard) (int16, *kmsg.Tags) {
		resp := from.Resp.(*kmsg.ListGroupsResponse)
		for _, g := range resp.Groups {
			groups[g.Group] = kadm.ListedGroup{
				Coordinator: from.Meta.NodeID, Group: g.Group, GroupType: g.GroupType, ProtocolType: g.ProtocolType, State: g.GroupState,
			}
		}
		return resp.ErrorCode, &resp.UnknownTags
	})
	return groups.Sorted(), err
}

// TransactionalIDs asks every broker once, and returns the sorted ids in some of Kafka's states, or all ids. With an error,
// some may be missing.
func TransactionalIDs(ctx context.Context, cl *kgo.Client, states ...string) ([]string, error) {
	req := kmsg.NewPtrListTransactionsRequest()
	req.StateFilters = states
	req.DurationFilterMillis = -1
	Request(&req.UnknownTags)

	var ids []string
	err := join("__transaction_state", cl.RequestSharded(ctx, req), func(from kgo.ResponseShard) (int16, *kmsg.Tags) {
		resp := from.Resp.(*kmsg.ListTransactionsResponse)
		for _, s := range resp.TransactionStates {
			ids = append(ids, s.TransactionalID)
		}
		return resp.ErrorCode, &resp.UnknownTags
	})
	slices.Sort(ids)
	return slices.Compact(ids), err
}

// join passes each response to add, which returns its error code and tagged fields.
func join(topic string, responses []kgo.ResponseShard, add func(kgo.ResponseShard) (int16, *kmsg.Tags)) error {
	var covered []*Shards
	var failure error
	for _, from := range responses {
		if from.Err != nil {
			failure = cmp.Or(failure, from.Err)
		} else if code, tags := add(from); code != 0 {
			failure = cmp.Or(failure, kerr.ErrorForCode(code))
		} else {
			covered = append(covered, Read(tags))
		}
	}
	return Check(topic, covered, failure)
}
