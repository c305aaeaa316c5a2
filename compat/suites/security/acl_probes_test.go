package security

import (
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// aclProbe is a request of the matrix. Its response must not depend on earlier requests, so most probes that would
// change something are invalid in a way that the broker detects after authorization.
type aclProbe struct {
	key     kmsg.Key
	variant string
	since   int16 // the first version that the variant applies to
	set     values
	before  func(m *aclMatrix, user *aclConn)
}

const shareMember = "AAAAAAAAAAAAAAAAAAAAAw"

func batchOf(o batch.BuilderOptions, keys ...string) []byte {
	b := batch.NewBuilder(o)
	for _, key := range keys {
		b.Add(batch.Record{Timestamp: time.Now().UnixMilli(), Key: []byte(key), Value: []byte("value of " + key)})
	}
	built, err := b.Build()
	if err != nil {
		panic(err)
	}
	return built
}

func list(names string) []string { return strings.Split(names, " ") }

func topology(source string, changelogs ...kmsg.TopicInfo) kmsg.StreamsGroupHeartbeatRequestTopology {
	return kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
		{SubtopologyID: "0", SourceTopics: []string{source}, StateChangelogTopics: changelogs},
	}}
}

var topicProbes = []aclProbe{
	{key: kmsg.Produce, since: 3, set: values{"Acks": 1, "Records": batchOf(batch.BuilderOptions{}, "k")}},
	{key: kmsg.Produce, variant: "transactional", since: 3, set: values{"Acks": -1, "TransactionID": "x.a", "topics": list("t.b"), "Partition": 9,
		"Records": batchOf(batch.BuilderOptions{Producer: &batch.Producer{ID: 999_999}, Transactional: true}, "k")}},
	{key: kmsg.Fetch, set: values{"MaxBytes": 1}},
	{key: kmsg.Fetch, variant: "follower", set: values{"ReplicaID": 7, "topics": list("t.a"), "Partition": 9}},
	{key: kmsg.ListOffsets, set: values{"Timestamp": -2}},
	{key: kmsg.Metadata, set: values{"TopicID": nil, "topics": list("t.a t.b u t.bad!"), "AllowAutoTopicCreation": true}},
	{key: kmsg.Metadata, variant: "missing", since: 4, set: values{"TopicID": nil, "topics": list("t.none")}},
	{key: kmsg.Metadata, variant: "one", set: values{"TopicID": nil, "topics": list("u")}},
	{key: kmsg.Metadata, variant: "ids", since: 12, set: values{"Topic": nil}},
	{key: kmsg.Metadata, variant: "all", set: values{"Topics": nil}},
	{key: kmsg.DescribeTopicPartitions},
	{key: kmsg.DescribeTopicPartitions, variant: "one", set: values{"topics": list("u")}},
	{key: kmsg.DescribeTopicPartitions, variant: "page", set: values{"Topics": nil, "ResponsePartitionLimit": 1}},
	{key: kmsg.CreateTopics, since: 1, set: values{"topics": list("t.a t.none new"), "NumPartitions": 1, "ReplicationFactor": 1, "Configs": nil, "ValidateOnly": true}}, // Version 0 lacks ValidateOnly.
	{key: kmsg.CreatePartitions, set: values{"Count": 2, "Assignment": nil, "ValidateOnly": true}},
	{key: kmsg.DeleteRecords},
	{key: kmsg.OffsetForLeaderEpoch},
	{key: kmsg.DescribeProducers},
}

// deletionProbes run last, because they change the list of topics.
var deletionProbes = []aclProbe{
	{key: kmsg.DeleteTopics, set: values{"topics": list("t.none none"), "TopicID": nil}},
	{key: kmsg.DeleteTopics, variant: "existing", since: 6, set: values{"topics": list("t.doomed"), "TopicID": nil}, before: createDoomed},
	{key: kmsg.DeleteTopics, variant: "ids", since: 6, set: values{"topics": list("t.doomed t.none"), "Topic": nil}, before: createDoomed},
}

func createDoomed(m *aclMatrix, _ *aclConn) { m.ids.create(m.admin, "t.doomed") }

func openShareSession(m *aclMatrix, user *aclConn) {
	user.call(m.ids.request(kmsg.ShareFetch, 1, values{"MemberID": shareMember, "topics": list("t.a u")}))
}

var groupProbes = []aclProbe{
	{key: kmsg.FindCoordinator, set: values{"CoordinatorKey": "g.a", "CoordinatorKeys": list("g.a g.b h")}},
	{key: kmsg.FindCoordinator, variant: "share", since: 6, set: values{"CoordinatorType": 2, "CoordinatorKeys": list("g.a:" + shareMember + ":0")}},
	{key: kmsg.OffsetCommit},
	{key: kmsg.OffsetCommit, variant: "one", set: values{"topics": list("u")}},
	{key: kmsg.OffsetFetch, set: values{"groups": list("g.a h")}},
	{key: kmsg.OffsetFetch, variant: "one", set: values{"groups": list("g.a"), "topics": list("u")}},
	{key: kmsg.OffsetFetch, variant: "all", since: 2, set: values{"Topics": nil}},
	{key: kmsg.OffsetDelete, set: values{"topics": list("t.a t.b t.none")}},
	{key: kmsg.JoinGroup, set: values{"SessionTimeoutMillis": 1}},
	{key: kmsg.Heartbeat},
	{key: kmsg.LeaveGroup, set: values{"MemberID": "m"}},
	{key: kmsg.SyncGroup, set: values{"ProtocolType": "consumer", "Protocol": "range"}},
	{key: kmsg.DescribeGroups},
	{key: kmsg.ListGroups},
	{key: kmsg.DeleteGroups, set: values{"groups": list("g.none g.b none")}},
	{key: kmsg.ConsumerGroupHeartbeat, set: values{"Group": "g.consumer", "MemberID": "m", "MemberEpoch": 9, "topics": list("t.a t.none"), "Topics": nil}},
	{key: kmsg.ConsumerGroupDescribe, set: values{"groups": list("g.consumer none")}},
	{key: kmsg.ShareGroupHeartbeat, set: values{"MemberID": "m", "MemberEpoch": 9, "topics": list("t.a t.none")}},
	{key: kmsg.ShareGroupDescribe, set: values{"groups": list("g.share none")}},
	{key: kmsg.ShareFetch, set: values{"MemberID": shareMember, "topics": list("t.a u")}},
	{key: kmsg.ShareAcknowledge, before: openShareSession, set: values{"MemberID": shareMember, "ShareSessionEpoch": 1, "topics": list("t.a u"),
		"AcknowledgementBatches": []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
			{FirstOffset: math.MaxInt32, LastOffset: math.MaxInt32, AcknowledgeTypes: []int8{1}},
		}}},
	{key: kmsg.DescribeShareGroupOffsets, set: values{"groups": list("g.share"), "topics": list("t.a u")}},
	{key: kmsg.DescribeShareGroupOffsets, variant: "all", set: values{"groups": list("g.share"), "Topics": nil}},
	{key: kmsg.AlterShareGroupOffsets, set: values{"GroupID": "g.idle", "topics": list("t.a t.none")}},
	{key: kmsg.DeleteShareGroupOffsets, set: values{"GroupID": "g.idle", "topics": list("t.none none")}},
	{key: kmsg.StreamsGroupHeartbeat, set: values{"Group": "g.streams", "Topology": topology("t.a", kmsg.TopicInfo{Topic: "t.b"})}},
	{key: kmsg.StreamsGroupDescribe, set: values{"groups": list("g.streams none")}},
	{key: kmsg.StreamsGroupTopologyDescriptionUpdate, set: values{"Group": "g.streams", "MemberID": "m"}},
}

var transactionProbes = []aclProbe{
	{key: kmsg.FindCoordinator, variant: "transaction", since: 1, set: values{"CoordinatorType": 1, "CoordinatorKey": "x.a", "CoordinatorKeys": list("x.a x.b y")}},
	{key: kmsg.InitProducerID},
	{key: kmsg.InitProducerID, variant: "idempotent", set: values{"TransactionalID": nil}},
	{key: kmsg.AddPartitionsToTxn, set: values{"ProducerID": 999_999}},
	{key: kmsg.AddOffsetsToTxn, set: values{"ProducerID": 999_999}},
	{key: kmsg.EndTxn, set: values{"ProducerID": 999_999}},
	{key: kmsg.TxnOffsetCommit, set: values{"ProducerID": 999_999}},
	{key: kmsg.WriteTxnMarkers, set: values{"ProducerID": 999_999, "topics": list("t.none")}},
	{key: kmsg.DescribeTransactions, set: values{"TransactionalIDs": list("x.a x.b y")}},
	{key: kmsg.ListTransactions},
}

var noSuchACL = values{"ResourceType": 2, "ResourceName": "", "ResourcePatternType": 3, "Operation": 3, "PermissionType": 3}

var clusterProbes = []aclProbe{
	{key: kmsg.ApiVersions, set: values{"ClientSoftwareName": "test", "ClientSoftwareVersion": "1"}},
	{key: kmsg.DescribeCluster},
	{key: kmsg.DescribeACLs, set: noSuchACL},
	{key: kmsg.CreateACLs, set: noSuchACL},
	{key: kmsg.DeleteACLs, set: noSuchACL},
	{key: kmsg.AlterReplicaLogDirs, set: values{"Dir": "/none", "topics": list("t.a")}},
	{key: kmsg.DescribeLogDirs, set: values{"topics": list("t.a")}},
	{key: kmsg.ElectLeaders, set: values{"topics": list("t.a")}},
	{key: kmsg.AlterPartitionAssignments, set: values{"topics": list("t.a")}},
	{key: kmsg.ListPartitionReassignments, set: values{"topics": list("t.a")}},
	{key: kmsg.DescribeQuorum, set: values{"topics": list("__cluster_metadata")}},
	{key: kmsg.UpdateFeatures, set: values{"Feature": "none", "MaxVersionLevel": 1, "UpgradeType": 1}},
	{key: kmsg.UnregisterBroker, set: values{"BrokerID": 99}},
	{key: kmsg.UnregisterController, set: values{"ControllerID": 99}},
	{key: kmsg.AddRaftVoter, set: values{"ClusterID": "other"}},
	{key: kmsg.RemoveRaftVoter, set: values{"ClusterID": "other"}},
	{key: kmsg.ListConfigResources},
	{key: kmsg.DescribeClientQuotas, set: values{"Components": nil}},
	{key: kmsg.AlterClientQuotas, set: values{"Type": "user", "Name": "n", "Key": "producer_byte_rate", "Value": 1000, "ValidateOnly": true}},
	{key: kmsg.DescribeUserSCRAMCredentials, set: values{"Name": "n"}},
	{key: kmsg.AlterUserSCRAMCredentials, set: values{"Name": "n", "Mechanism": 1, "Upsertions": nil}},
	{key: kmsg.DescribeDelegationToken, set: values{"PrincipalType": "User", "PrincipalName": "owner"}},
	{key: kmsg.CreateDelegationToken, since: 3, set: values{"OwnerPrincipalType": "User", "OwnerPrincipalName": "owner", "Renewers": nil}},
	{key: kmsg.RenewDelegationToken},
	{key: kmsg.ExpireDelegationToken},
}

func configProbes() (all []aclProbe) {
	for _, key := range []kmsg.Key{kmsg.DescribeConfigs, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs} {
		for _, r := range []struct {
			variant, names string
			kind           int
		}{{"topic", "t.a t.b u t.none", 2}, {"broker", "1", 4}, {"logger", "1", 8}, {"metrics", "m", 16}, {"group", "g.a g.b h", 32}} {
			all = append(all, aclProbe{key: key, variant: r.variant, set: values{
				"ResourceType": r.kind, "topics": list(r.names), "Configs": nil, "ConfigNames": list("none"), "ValidateOnly": true,
			}})
		}
	}
	return all
}
