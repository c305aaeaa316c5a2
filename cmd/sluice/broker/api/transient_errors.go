package api

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/phases"
)

// transientErrors are the errors that a failover or an overload can cause anywhere in the broker.
var transientErrors = []*kerr.Error{
	kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.ConcurrentTransactions,
	kerr.NotLeaderForPartition, kerr.LeaderNotAvailable, kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch, kerr.OffsetNotAvailable,
	kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend, kerr.KafkaStorageError,
	kerr.NotController, kerr.BrokerNotAvailable, kerr.RequestTimedOut, kerr.ThrottlingQuotaExceeded,
}

// retryRule says which transient errors an API may return. Clients do not go by the protocol's "retriable" flag: each
// response handler has its own list, and passes any other error to the application.
type retryRule struct {
	kept      []*kerr.Error
	otherwise *kerr.Error // replaces the other transient errors
}

var (
	coordinatorRule = retryRule{
		kept:      []*kerr.Error{kerr.NotCoordinator, kerr.CoordinatorLoadInProgress},
		otherwise: kerr.CoordinatorNotAvailable,
	}
	transactionRule = retryRule{
		kept:      []*kerr.Error{kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.ConcurrentTransactions},
		otherwise: kerr.CoordinatorLoadInProgress,
	}
	fetchRule = retryRule{
		kept:      []*kerr.Error{kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch, kerr.OffsetNotAvailable, kerr.KafkaStorageError},
		otherwise: kerr.NotLeaderForPartition,
	}
	offsetLookupRule = retryRule{
		kept:      append([]*kerr.Error{kerr.LeaderNotAvailable, kerr.RequestTimedOut}, fetchRule.kept...),
		otherwise: kerr.NotLeaderForPartition,
	}
)

// retryRules omits the APIs for which no other code would help. Its test gives the reason for each.
var retryRules = map[kmsg.Key]retryRule{
	kmsg.Produce: {
		kept:      []*kerr.Error{kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend, kerr.KafkaStorageError, kerr.RequestTimedOut},
		otherwise: kerr.NotLeaderForPartition,
	},
	kmsg.Fetch:                fetchRule,
	kmsg.ShareFetch:           fetchRule,
	kmsg.ListOffsets:          offsetLookupRule,
	kmsg.OffsetForLeaderEpoch: offsetLookupRule,
	kmsg.DescribeProducers:    {otherwise: kerr.NotLeaderForPartition},
	kmsg.DeleteRecords: {
		kept:      []*kerr.Error{kerr.LeaderNotAvailable, kerr.NotEnoughReplicas, kerr.KafkaStorageError, kerr.RequestTimedOut},
		otherwise: kerr.NotLeaderForPartition,
	},

	kmsg.Metadata:       {otherwise: kerr.LeaderNotAvailable},
	kmsg.DescribeQuorum: {kept: []*kerr.Error{kerr.NotLeaderForPartition, kerr.RequestTimedOut}, otherwise: kerr.NotController},

	kmsg.FindCoordinator:        coordinatorRule,
	kmsg.JoinGroup:              {kept: []*kerr.Error{kerr.CoordinatorLoadInProgress}, otherwise: kerr.NotCoordinator},
	kmsg.SyncGroup:              {otherwise: kerr.NotCoordinator},
	kmsg.Heartbeat:              {kept: []*kerr.Error{kerr.NotCoordinator}, otherwise: kerr.CoordinatorNotAvailable},
	kmsg.LeaveGroup:             coordinatorRule,
	kmsg.ConsumerGroupHeartbeat: coordinatorRule,
	kmsg.ShareGroupHeartbeat:    coordinatorRule,
	kmsg.StreamsGroupHeartbeat:  coordinatorRule,
	kmsg.OffsetCommit:           coordinatorRule,
	kmsg.OffsetFetch:            {kept: []*kerr.Error{kerr.CoordinatorLoadInProgress}, otherwise: kerr.NotCoordinator},

	kmsg.InitProducerID:     transactionRule,
	kmsg.AddPartitionsToTxn: transactionRule,
	kmsg.AddOffsetsToTxn:    transactionRule,
	kmsg.EndTxn:             transactionRule,
	kmsg.TxnOffsetCommit:    coordinatorRule,

	kmsg.DescribeGroups:        coordinatorRule,
	kmsg.ConsumerGroupDescribe: coordinatorRule,
	kmsg.ShareGroupDescribe:    coordinatorRule,
	kmsg.StreamsGroupDescribe:  coordinatorRule,
	kmsg.DescribeTransactions:  coordinatorRule,
	kmsg.ListGroups:            {kept: []*kerr.Error{kerr.CoordinatorNotAvailable}, otherwise: kerr.CoordinatorLoadInProgress},
	kmsg.ListTransactions:      {otherwise: kerr.CoordinatorLoadInProgress},

	kmsg.DeleteGroups:              coordinatorRule,
	kmsg.OffsetDelete:              coordinatorRule,
	kmsg.DescribeShareGroupOffsets: coordinatorRule,
	kmsg.AlterShareGroupOffsets:    coordinatorRule,
	kmsg.DeleteShareGroupOffsets:   coordinatorRule,
}

// retriedCode replaces a transient error that clients do not retry for an API. It returns any other code unchanged.
func retriedCode(key kmsg.Key, code int16) int16 {
	if code == 0 {
		return 0
	}

	rule, hasRule := retryRules[key]
	err := kerr.TypedErrorForCode(code)
	if !hasRule || !slices.Contains(transientErrors, err) || slices.Contains(rule.kept, err) {
		return code
	}
	return rule.otherwise.Code
}

// useRetriedCodes applies retriedCode to a whole response. Produce, Fetch, ShareFetch and Metadata apply it to each entry
// themselves, because they have their own encoders or are too frequent for a second pass.
func useRetriedCodes(key kmsg.Key, response kmsg.Response) {
	if key == kmsg.Produce || key == kmsg.Fetch || key == kmsg.ShareFetch || key == kmsg.Metadata {
		return
	}
	if init, ok := response.(*phases.InitProducerIDResponse); ok {
		response = &init.Known
	}

	v := reflect.ValueOf(response)
	if _, hasRule := retryRules[key]; !hasRule || v.Kind() != reflect.Pointer {
		return
	}
	if fields := errorFieldsOf(int16(key), response); fields.failed(v.UnsafePointer(), 1) {
		replaceCodes(key, v.Elem(), fields)
	}
}

func replaceCodes(key kmsg.Key, v reflect.Value, fields *errorFields) {
	for _, f := range fields.codes {
		field := v.FieldByIndex(f.Index)
		code := int16(field.Int())
		if retried := retriedCode(key, code); retried != code {
			field.SetInt(int64(retried))
		}
	}

	for i := range fields.lists {
		list := v.Field(fields.lists[i].index)
		for j := range list.Len() {
			replaceCodes(key, list.Index(j), &fields.lists[i])
		}
	}
}
