package api

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	records "github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// retriedByClients lists for each API the transient errors that neither the Java client 4.3 nor librdkafka 2.16 treats as
// final. It was read from their response handlers, which the comments name.
func retriedByClients() map[kmsg.Key][]*kerr.Error {
	moved := []*kerr.Error{kerr.NotCoordinator, kerr.CoordinatorNotAvailable}
	coordinator := append(slices.Clone(moved), kerr.CoordinatorLoadInProgress)
	commit := append(slices.Clone(coordinator), kerr.RequestTimedOut)
	transaction := append(slices.Clone(coordinator), kerr.ConcurrentTransactions)
	fetch := []*kerr.Error{
		kerr.NotLeaderForPartition, kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch, kerr.OffsetNotAvailable, kerr.KafkaStorageError,
	}
	lookup := append(slices.Clone(fetch), kerr.LeaderNotAvailable, kerr.RequestTimedOut)

	return map[kmsg.Key][]*kerr.Error{
		// TransactionManager.canRetry, and rd_kafka_handle_Produce_error.
		kmsg.Produce: {
			kerr.NotLeaderForPartition, kerr.LeaderNotAvailable, kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend,
			kerr.KafkaStorageError, kerr.RequestTimedOut,
		},
		// FetchCollector and ShareFetchCollector, and rdkafka_fetcher.c.
		kmsg.Fetch:      fetch,
		kmsg.ShareFetch: fetch,
		// OffsetFetcherUtils and OffsetsForLeaderEpochUtils, and rdkafka_request.c and rdkafka_offset.c.
		kmsg.ListOffsets:          lookup,
		kmsg.OffsetForLeaderEpoch: lookup,
		// AbstractCoordinator, and rdkafka_cgrp.c.
		kmsg.FindCoordinator: coordinator,
		kmsg.Heartbeat:       moved,
		kmsg.LeaveGroup:      coordinator,
		// The same, without COORDINATOR_NOT_AVAILABLE: sarama retries that only from 1.62 (consumer_group.go).
		kmsg.JoinGroup: {kerr.NotCoordinator, kerr.CoordinatorLoadInProgress},
		kmsg.SyncGroup: {kerr.NotCoordinator, kerr.RebalanceInProgress},
		// AbstractHeartbeatRequestManager and StreamsGroupHeartbeatRequestManager, and rdkafka_cgrp.c.
		kmsg.ConsumerGroupHeartbeat: coordinator,
		kmsg.ShareGroupHeartbeat:    coordinator,
		kmsg.StreamsGroupHeartbeat:  coordinator,
		// ConsumerCoordinator and CommitRequestManager, and rdkafka_request.c. Java before 3.9 retries less for OffsetFetch.
		// librdkafka reports NOT_COORDINATOR there, but no other error makes a client look for the new coordinator.
		kmsg.OffsetCommit: commit,
		kmsg.OffsetFetch:  {kerr.NotCoordinator, kerr.CoordinatorLoadInProgress},
		// TransactionManager, and rdkafka_txnmgr.c and rdkafka_idempotence.c.
		kmsg.InitProducerID:     transaction,
		kmsg.AddPartitionsToTxn: transaction,
		kmsg.AddOffsetsToTxn:    transaction,
		kmsg.EndTxn:             transaction,
		kmsg.TxnOffsetCommit:    commit,
		// KafkaAdminClient and its handlers.
		kmsg.DescribeGroups:        coordinator,
		kmsg.ConsumerGroupDescribe: coordinator,
		kmsg.ShareGroupDescribe:    coordinator,
		kmsg.StreamsGroupDescribe:  coordinator,
		kmsg.DescribeTransactions:  coordinator,
		kmsg.ListGroups:            {kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress},
		kmsg.ListTransactions:      {kerr.CoordinatorLoadInProgress},
		// The same. librdkafka passes each error of an administrative response to the application, if it has the API at all.
		// For share groups, Java retries an error of the group, and none of a topic or partition.
		kmsg.DeleteGroups:              coordinator,
		kmsg.OffsetDelete:              coordinator,
		kmsg.DescribeShareGroupOffsets: coordinator,
		kmsg.AlterShareGroupOffsets:    coordinator,
		kmsg.DeleteShareGroupOffsets:   coordinator,
		kmsg.DescribeProducers:         {kerr.NotLeaderForPartition},
		kmsg.DeleteRecords:             append(slices.Clone(lookup), kerr.NotEnoughReplicas),
		kmsg.DescribeQuorum:            {kerr.NotController, kerr.NotLeaderForPartition, kerr.RequestTimedOut},
		// Metadata, and rdkafka_metadata.c.
		kmsg.Metadata: {kerr.LeaderNotAvailable},
	}
}

// exemptAPIs lists the APIs without a rule, by the reason.
var exemptAPIs = map[string][]kmsg.Key{
	// Java retries NOT_CONTROLLER for most of these, which is the code for a broker that reaches no controller. librdkafka
	// retries none. A retry after a timeout could fail with TOPIC_ALREADY_EXISTS, or undo a later change.
	"the caller must learn that the outcome of a change is unknown": {
		kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs,
		kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.AlterUserSCRAMCredentials, kmsg.AlterPartitionAssignments, kmsg.UpdateFeatures,
		kmsg.AddRaftVoter, kmsg.RemoveRaftVoter, kmsg.UnregisterBroker, kmsg.UnregisterController, kmsg.WriteTxnMarkers,
	},
	"neither client retries any error": {
		kmsg.AlterClientQuotas, kmsg.ElectLeaders, kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken,
		kmsg.AlterReplicaLogDirs, kmsg.DescribeLogDirs,
	},
	// ShareConsumeRequestManager retries each retriable error but those of a new leader, and rdkafka_fetcher.c none. Both
	// report the rest as the result of a commit, and continue.
	"the consumer must learn that its locks are lost": {kmsg.ShareAcknowledge},
	"the broker responds from its own memory": {
		kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.DescribeCluster, kmsg.DescribeTopicPartitions,
		kmsg.DescribeConfigs, kmsg.ListConfigResources, kmsg.DescribeACLs, kmsg.DescribeClientQuotas, kmsg.DescribeDelegationToken,
		kmsg.DescribeUserSCRAMCredentials, kmsg.ListPartitionReassignments, kmsg.StreamsGroupTopologyDescriptionUpdate,
	},
	"only Sluice's own client sends it": {
		kmsg.Key(records.Key), kmsg.Key(mirrors.Key), kmsg.Key(restore.Key), kmsg.Key(remotestorage.Key),
	},
}

func TestEveryAPIHasARetryRuleOrAnExemption(t *testing.T) {
	entries := make(map[kmsg.Key]int)
	for key := range retryRules {
		entries[key]++
	}
	for _, keys := range exemptAPIs {
		for _, key := range keys {
			entries[key]++
		}
	}

	for _, row := range Supported {
		if n := entries[kmsg.Key(row.Key)]; n != 1 {
			t.Errorf("%s has %d entries in retryRules and exemptAPIs, want 1; see which errors the clients retry for it", row.Name, n)
		}
	}
}

func TestClientsRetryEveryTransientError(t *testing.T) {
	clients := retriedByClients()
	if len(clients) != len(retryRules) {
		t.Errorf("%d APIs have a rule, and %d were compared with the clients", len(retryRules), len(clients))
	}

	for key, retried := range clients {
		for _, cause := range transientErrors {
			if sent := kerr.TypedErrorForCode(retriedCode(key, cause.Code)); !slices.Contains(retried, sent) {
				t.Errorf("%s returns %s for %s, which a client does not retry", key.Name(), sent.Message, cause.Message)
			}
		}

		for _, kept := range []*kerr.Error{kerr.TopicAuthorizationFailed, kerr.UnknownTopicOrPartition, kerr.CorruptMessage} {
			wantCode(t, key.Name(), retriedCode(key, kept.Code), kept)
		}
	}
}

func TestGroupRequestsAreRetriedWhileTheCoordinatorIsUnavailable(t *testing.T) {
	for _, cause := range transientErrors {
		r := newGroupRig(t)
		r.unavailable.Store(cause)
		c := r.dial()
		check := func(key kmsg.Key, code int16) {
			t.Helper()
			if sent := kerr.TypedErrorForCode(code); !slices.Contains(retriedByClients()[key], sent) {
				t.Errorf("%s returns %v for %s, which a client does not retry", key.Name(), sent, cause.Message)
			}
		}

		check(kmsg.JoinGroup, ask[*kmsg.JoinGroupResponse](c, joinRequest("g"), 3).ErrorCode)
		check(kmsg.SyncGroup, ask[*kmsg.SyncGroupResponse](c, syncRequest("g", "m", 1), 3).ErrorCode)

		commit := kmsg.NewPtrOffsetCommitRequest()
		commit.Group = "g"
		commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}}}
		check(kmsg.OffsetCommit, ask[*kmsg.OffsetCommitResponse](c, commit, 8).Topics[0].Partitions[0].ErrorCode)
	}
}
