package api

import (
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kmsg"

	records "github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/phases"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// Row is one API: what of it is served, by whom, and what the caller must be allowed to do.
type Row struct {
	Key      int16
	Name     string // Kafka's name, also the metric label
	Min, Max int16  // versions served
	// Shown is the least version that ApiVersions offers, where that is less than Min: old
	// librdkafka switches compression off unless Produce shows 0 (KAFKA-18659).
	Shown int16
	// TwoPhase is the highest version while transaction.two.phase.commit.enable is on, where that is more than Max.
	TwoPhase int16
	// ACL describes the required permissions. The entry for Key in accessRules enforces them.
	ACL string
	// MayBlock tells that the answer can wait for others: for commits, records or members.
	MayBlock bool

	serve func(*Broker, *Request)
	// order decides which other requests of its connection a request may overlap with. The default is none.
	order ordering
	// footprint replaces order where that depends on the body (table_order.go).
	footprint func(kmsg.Request) footprint
	// body makes an empty request of an API that is ours.
	body func() kmsg.Request
	// The decoded request lies in the frame: its strings (aliases), or its byte fields and tags (keeps). The
	// frame of all others is free once they are decoded.
	aliases, keeps bool
	// A client sends it to the coordinator of its group or transactional id, to which it comes back.
	coordinated bool
}

// Supported lists every API that is served, by key: the one place where versions are named.
//
// It includes the versions that Kafka 4.0 removed (KIP-896), except those that need a record format before version 2
// (Produce 0 to 2, Fetch 0 to 3) or ZooKeeper (OffsetCommit 0, OffsetFetch 0).
var Supported = []Row{
	{Key: 0, Name: "Produce", Min: 3, Max: 13, Shown: 0, ACL: "Write Topic, Write TransactionalId", MayBlock: true, serve: (*Broker).produce, footprint: produceFootprint, aliases: true, keeps: true},
	{Key: 1, Name: "Fetch", Min: 4, Max: 18, Shown: 4, ACL: "Read Topic", MayBlock: true, serve: (*Broker).fetch, order: readsSlowly},
	{Key: 2, Name: "ListOffsets", Min: 0, Max: 11, Shown: 0, ACL: "Describe Topic", MayBlock: true, serve: (*Broker).listOffsets, footprint: listOffsetsFootprint},
	{Key: 3, Name: "Metadata", Min: 0, Max: 13, Shown: 0, ACL: "Describe Topic", MayBlock: true, serve: (*Broker).metadata, order: readsMetadata},
	{Key: 8, Name: "OffsetCommit", Min: 1, Max: 10, Shown: 1, ACL: "Read Group, Read Topic", MayBlock: true, serve: (*Broker).offsetCommit, order: ofGroup, coordinated: true},
	{Key: 9, Name: "OffsetFetch", Min: 1, Max: 10, Shown: 1, ACL: "Describe Group, Describe Topic", MayBlock: true, serve: (*Broker).offsetFetch, order: ofGroup},
	{Key: 10, Name: "FindCoordinator", Min: 0, Max: 6, Shown: 0, ACL: "Describe Group or TransactionalId", MayBlock: true, serve: (*Broker).findCoordinator, order: readsMetadata},
	{Key: 11, Name: "JoinGroup", Min: 0, Max: 9, Shown: 0, ACL: "Read Group", MayBlock: true, serve: (*Broker).joinGroup, order: awaitsMembers, keeps: true, coordinated: true},
	{Key: 12, Name: "Heartbeat", Min: 0, Max: 4, Shown: 0, ACL: "Read Group", MayBlock: true, serve: (*Broker).heartbeat, order: ofGroup, coordinated: true},
	{Key: 13, Name: "LeaveGroup", Min: 0, Max: 5, Shown: 0, ACL: "Read Group", MayBlock: true, serve: (*Broker).leaveGroup, order: ofGroup},
	{Key: 14, Name: "SyncGroup", Min: 0, Max: 5, Shown: 0, ACL: "Read Group", MayBlock: true, serve: (*Broker).syncGroup, order: awaitsMembers, keeps: true, coordinated: true},
	{Key: 15, Name: "DescribeGroups", Min: 0, Max: 6, Shown: 0, ACL: "Describe Group", MayBlock: true, serve: (*Broker).describeGroups, order: describesGroups},
	{Key: 16, Name: "ListGroups", Min: 0, Max: 5, Shown: 0, ACL: "Describe Cluster or Group", MayBlock: true, serve: (*Broker).listGroups, order: describesGroups},
	{Key: 17, Name: "SaslHandshake", Min: 0, Max: 1, Shown: 0, ACL: "none", serve: (*Broker).saslHandshake, order: ofConnection},
	{Key: 18, Name: "ApiVersions", Min: 0, Max: 5, Shown: 0, ACL: "", serve: (*Broker).apiVersions, order: ofConnection},
	{Key: 19, Name: "CreateTopics", Min: 0, Max: 7, Shown: 0, ACL: "Create Cluster or Topic", MayBlock: true, serve: (*Broker).createTopics, order: sameKeyOnly},
	{Key: 20, Name: "DeleteTopics", Min: 0, Max: 6, Shown: 0, ACL: "Delete Topic", MayBlock: true, serve: (*Broker).deleteTopics, order: sameKeyOnly},
	{Key: 21, Name: "DeleteRecords", Min: 0, Max: 2, Shown: 0, ACL: "Delete Topic", MayBlock: true, serve: (*Broker).deleteRecords},
	{Key: 22, Name: "InitProducerId", Min: 0, Max: 5, Shown: 0, TwoPhase: phases.InitVersion, ACL: "IdempotentWrite Cluster or Write Topic; Write, TwoPhaseCommit TransactionalId", MayBlock: true, serve: (*Broker).initProducerID, footprint: initProducerIDFootprint},
	{Key: 23, Name: "OffsetForLeaderEpoch", Min: 0, Max: 4, Shown: 0, ACL: "Describe Topic", serve: (*Broker).offsetForLeaderEpoch, order: readsPartitions},
	{Key: 24, Name: "AddPartitionsToTxn", Min: 0, Max: 5, Shown: 0, ACL: "Write TransactionalId, Write Topic", MayBlock: true, serve: (*Broker).addPartitionsToTxn, footprint: addPartitionsFootprint, coordinated: true},
	{Key: 25, Name: "AddOffsetsToTxn", Min: 0, Max: 4, Shown: 0, ACL: "Write TransactionalId, Read Group", MayBlock: true, serve: (*Broker).addOffsetsToTxn, footprint: addOffsetsFootprint, coordinated: true},
	{Key: 26, Name: "EndTxn", Min: 0, Max: 5, Shown: 0, ACL: "Write TransactionalId", MayBlock: true, serve: (*Broker).endTxn, footprint: endTxnFootprint, coordinated: true},
	{Key: 27, Name: "WriteTxnMarkers", Min: 0, Max: 2, Shown: 0, ACL: "Alter or ClusterAction Cluster", MayBlock: true, serve: (*Broker).writeTxnMarkers},
	{Key: 28, Name: "TxnOffsetCommit", Min: 0, Max: 6, Shown: 0, ACL: "Write TransactionalId, Read Group, Read Topic", MayBlock: true, serve: (*Broker).txnOffsetCommit, order: ofTransaction, coordinated: true},
	{Key: 29, Name: "DescribeAcls", Min: 0, Max: 3, Shown: 0, ACL: "Describe Cluster", serve: (*Broker).describeACLs, order: readsMetadata},
	{Key: 30, Name: "CreateAcls", Min: 0, Max: 3, Shown: 0, ACL: "Alter Cluster", MayBlock: true, serve: (*Broker).createACLs, order: sameKeyOnly},
	{Key: 31, Name: "DeleteAcls", Min: 0, Max: 3, Shown: 0, ACL: "Alter Cluster", MayBlock: true, serve: (*Broker).deleteACLs, order: sameKeyOnly},
	{Key: 32, Name: "DescribeConfigs", Min: 0, Max: 4, Shown: 0, ACL: "DescribeConfigs Topic, Group or Cluster", serve: (*Broker).describeConfigs, order: readsMetadata},
	{Key: 33, Name: "AlterConfigs", Min: 0, Max: 2, Shown: 0, ACL: "AlterConfigs Topic, Group or Cluster", MayBlock: true, serve: (*Broker).alterConfigs, order: sameKeyOnly},
	{Key: 34, Name: "AlterReplicaLogDirs", Min: 0, Max: 2, Shown: 0, ACL: "Alter Cluster", serve: (*Broker).alterReplicaLogDirs},
	{Key: 35, Name: "DescribeLogDirs", Min: 0, Max: 5, Shown: 0, ACL: "Describe Cluster", serve: (*Broker).describeLogDirs, order: readsPartitions},
	{Key: 36, Name: "SaslAuthenticate", Min: 0, Max: 2, Shown: 0, ACL: "none", MayBlock: true, serve: (*Broker).saslAuthenticate, order: ofConnection, keeps: true},
	{Key: 37, Name: "CreatePartitions", Min: 0, Max: 3, Shown: 0, ACL: "Alter Topic", MayBlock: true, serve: (*Broker).createPartitions, order: sameKeyOnly},
	{Key: 38, Name: "CreateDelegationToken", Min: 0, Max: 3, Shown: 0, ACL: "CreateTokens User, for another owner", MayBlock: true, serve: (*Broker).createDelegationToken, order: sameKeyOnly},
	{Key: 39, Name: "RenewDelegationToken", Min: 0, Max: 2, Shown: 0, ACL: "owner or renewer", MayBlock: true, serve: (*Broker).renewDelegationToken, keeps: true},
	{Key: 40, Name: "ExpireDelegationToken", Min: 0, Max: 2, Shown: 0, ACL: "owner or renewer", MayBlock: true, serve: (*Broker).expireDelegationToken, keeps: true},
	{Key: 41, Name: "DescribeDelegationToken", Min: 0, Max: 3, Shown: 0, ACL: "Describe DelegationToken or DescribeTokens User", serve: (*Broker).describeDelegationToken, order: readsMetadata},
	{Key: 42, Name: "DeleteGroups", Min: 0, Max: 3, Shown: 0, ACL: "Delete Group", MayBlock: true, serve: (*Broker).deleteGroups},
	{Key: 43, Name: "ElectLeaders", Min: 0, Max: 2, Shown: 0, ACL: "Alter Cluster", MayBlock: true, serve: (*Broker).electLeaders},
	{Key: 44, Name: "IncrementalAlterConfigs", Min: 0, Max: 1, Shown: 0, ACL: "AlterConfigs Topic, Group or Cluster", MayBlock: true, serve: (*Broker).incrementalAlterConfigs, order: sameKeyOnly},
	{Key: 45, Name: "AlterPartitionReassignments", Min: 0, Max: 1, Shown: 0, ACL: "Alter Cluster", MayBlock: true, serve: (*Broker).alterPartitionReassignments, order: sameKeyOnly, keeps: true},
	{Key: 46, Name: "ListPartitionReassignments", Min: 0, Max: 0, Shown: 0, ACL: "Describe Cluster", serve: (*Broker).listPartitionReassignments, order: readsMetadata},
	{Key: 47, Name: "OffsetDelete", Min: 0, Max: 0, Shown: 0, ACL: "Delete Group, Read Topic", MayBlock: true, serve: (*Broker).offsetDelete, order: ofGroup},
	{Key: 48, Name: "DescribeClientQuotas", Min: 0, Max: 1, Shown: 0, ACL: "DescribeConfigs Cluster", serve: (*Broker).describeClientQuotas, order: readsMetadata},
	{Key: 49, Name: "AlterClientQuotas", Min: 0, Max: 1, Shown: 0, ACL: "AlterConfigs Cluster", MayBlock: true, serve: (*Broker).alterClientQuotas, order: sameKeyOnly},
	{Key: 50, Name: "DescribeUserScramCredentials", Min: 0, Max: 0, Shown: 0, ACL: "Describe Cluster", serve: (*Broker).describeUserScramCredentials, order: readsMetadata},
	{Key: 51, Name: "AlterUserScramCredentials", Min: 0, Max: 0, Shown: 0, ACL: "Alter Cluster", MayBlock: true, serve: (*Broker).alterUserScramCredentials, order: sameKeyOnly, keeps: true},
	{Key: 55, Name: "DescribeQuorum", Min: 0, Max: 2, Shown: 0, ACL: "Describe Cluster", MayBlock: true, serve: (*Broker).describeQuorum, order: readsSlowly},
	{Key: 57, Name: "UpdateFeatures", Min: 0, Max: 2, Shown: 0, ACL: "Alter Cluster", MayBlock: true, serve: (*Broker).updateFeatures, order: sameKeyOnly},
	{Key: 60, Name: "DescribeCluster", Min: 0, Max: 2, Shown: 0, ACL: "none", serve: (*Broker).describeCluster, order: readsSlowly},
	{Key: 61, Name: "DescribeProducers", Min: 0, Max: 0, Shown: 0, ACL: "Read Topic", MayBlock: true, serve: (*Broker).describeProducers, order: readsPartitions},
	{Key: 64, Name: "UnregisterBroker", Min: 0, Max: 0, Shown: 0, ACL: "Alter Cluster", MayBlock: true, serve: (*Broker).unregisterBroker, order: sameKeyOnly},
	{Key: 65, Name: "DescribeTransactions", Min: 0, Max: 0, Shown: 0, ACL: "Describe TransactionalId", MayBlock: true, serve: (*Broker).describeTransactions, order: readsPartitions},
	{Key: 66, Name: "ListTransactions", Min: 0, Max: 2, Shown: 0, ACL: "Describe TransactionalId", MayBlock: true, serve: (*Broker).listTransactions, order: readsPartitions},
	{Key: 68, Name: "ConsumerGroupHeartbeat", Min: 0, Max: 1, Shown: 0, ACL: "Read Group, Describe Topic", MayBlock: true, serve: (*Broker).consumerGroupHeartbeat, order: ofGroup, coordinated: true},
	{Key: 69, Name: "ConsumerGroupDescribe", Min: 0, Max: 1, Shown: 0, ACL: "Describe Group, Describe Topic", MayBlock: true, serve: (*Broker).consumerGroupDescribe, order: describesGroups},
	{Key: 74, Name: "ListConfigResources", Min: 0, Max: 1, Shown: 0, ACL: "DescribeConfigs Cluster", serve: (*Broker).listConfigResources, order: readsMetadata},
	{Key: 75, Name: "DescribeTopicPartitions", Min: 0, Max: 0, Shown: 0, ACL: "Describe Topic", MayBlock: true, serve: (*Broker).describeTopicPartitions, order: readsMetadata},
	{Key: 76, Name: "ShareGroupHeartbeat", Min: 1, Max: 1, Shown: 1, ACL: "Read Group, Describe Topic", MayBlock: true, serve: (*Broker).shareGroupHeartbeat, order: ofGroup, coordinated: true},
	{Key: 77, Name: "ShareGroupDescribe", Min: 1, Max: 1, Shown: 1, ACL: "Describe Group, Describe Topic", MayBlock: true, serve: (*Broker).shareGroupDescribe, order: describesGroups},
	{Key: 78, Name: "ShareFetch", Min: 1, Max: 2, Shown: 1, ACL: "Read Group, Read Topic", MayBlock: true, serve: (*Broker).shareFetch, order: acquiresRecords},
	{Key: 79, Name: "ShareAcknowledge", Min: 1, Max: 2, Shown: 1, ACL: "Read Group, Read Topic", MayBlock: true, serve: (*Broker).shareAcknowledge, order: writesPartitions},
	{Key: 80, Name: "AddRaftVoter", Min: 0, Max: 1, Shown: 0, ACL: "Alter Cluster", MayBlock: true, serve: (*Broker).addRaftVoter},
	{Key: 81, Name: "RemoveRaftVoter", Min: 0, Max: 0, Shown: 0, ACL: "Alter Cluster", MayBlock: true, serve: (*Broker).removeRaftVoter},
	{Key: 88, Name: "StreamsGroupHeartbeat", Min: 0, Max: 1, Shown: 0, ACL: "Read Group, Describe Topic, Create Topic", MayBlock: true, serve: (*Broker).streamsGroupHeartbeat, order: ofGroup, coordinated: true},
	{Key: 89, Name: "StreamsGroupDescribe", Min: 0, Max: 1, Shown: 0, ACL: "Describe Group, Describe Topic", MayBlock: true, serve: (*Broker).streamsGroupDescribe, order: describesGroups},
	{Key: 90, Name: "DescribeShareGroupOffsets", Min: 0, Max: 1, Shown: 0, ACL: "Describe Group, Describe Topic", MayBlock: true, serve: (*Broker).describeShareGroupOffsets, footprint: shareOffsetsFootprint},
	{Key: 91, Name: "AlterShareGroupOffsets", Min: 0, Max: 0, Shown: 0, ACL: "Read Group, Read Topic", MayBlock: true, serve: (*Broker).alterShareGroupOffsets},
	{Key: 92, Name: "DeleteShareGroupOffsets", Min: 0, Max: 0, Shown: 0, ACL: "Delete Group, Read Topic", MayBlock: true, serve: (*Broker).deleteShareGroupOffsets},
	{Key: 93, Name: "StreamsGroupTopologyDescriptionUpdate", Min: 0, Max: 0, Shown: 0, ACL: "Read Group", serve: (*Broker).streamsGroupTopologyDescriptionUpdate},
	{Key: 94, Name: "UnregisterController", Min: 0, Max: 0, Shown: 0, ACL: "Alter Cluster", serve: (*Broker).unregisterController, order: sameKeyOnly},
	{Key: records.Key, Name: "FindRecords", Min: 0, Max: 0, Shown: 0, ACL: "Read Topic", MayBlock: true, serve: (*Broker).findRecords, order: readsSlowly, body: func() kmsg.Request { return new(records.Request) }},
	{Key: mirrors.Key, Name: "Mirrors", Min: 0, Max: 0, Shown: 0, ACL: "Describe or Alter Cluster", MayBlock: true, serve: (*Broker).manageMirrors, footprint: mirrorsFootprint, body: func() kmsg.Request { return new(mirrors.Request) }},
	{Key: restore.Key, Name: "RestoreCluster", Min: 0, Max: 0, Shown: 0, ACL: "Alter and AlterConfigs Cluster, and all that it creates", MayBlock: true, serve: (*Broker).restoreCluster, footprint: restoreFootprint, body: func() kmsg.Request { return new(restore.Request) }},
	{Key: remotestorage.Key, Name: "RemoteStorage", Min: 0, Max: 0, Shown: 0, ACL: "Describe or Alter Cluster, Read Topic", MayBlock: true, serve: (*Broker).remoteStorage, footprint: remoteStorageFootprint, body: func() kmsg.Request { return new(remotestorage.Request) }},
}

// request makes an empty request in a version.
func (r *Row) request(version int16) kmsg.Request {
	if r.body != nil {
		return r.body()
	}
	req := requestOf(r.Key, version)
	req.SetVersion(version)
	return req
}

// served is the table as this broker's settings have it.
func served(twoPhase bool) []Row {
	rows := slices.Clone(Supported)
	for i := range rows {
		if twoPhase {
			rows[i].Max = max(rows[i].Max, rows[i].TwoPhase)
		}
	}
	return rows
}

// lookup gives the row of an API key, nil when it is not served.
func lookup(rows []Row, key int16) *Row {
	i := sort.Search(len(rows), func(i int) bool { return rows[i].Key >= key })
	if i == len(rows) || rows[i].Key != key {
		return nil
	}
	return &rows[i]
}
