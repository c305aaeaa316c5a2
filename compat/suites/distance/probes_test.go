//go:build synctests

package distance

import (
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// probe builds a request of a lane, and the function that reads the state from its response.
type probe func(*lane) (kmsg.Request, func(kmsg.Response))

// probeWaitMs is how long the probes wait that may wait for other clients. It spans several of their changes.
const probeWaitMs = 100

// probes has an entry for each name in api.Supported. An entry of nil sends an empty request, which shows no compared state.
var probes = map[string][]probe{
	"Produce": {produceTo(busy), produceTo(moving)},
	"Fetch":   {fetchBusy(probeWaitMs), fetchBusy(0), fetchFenced, fetchUntilMove},
	"ListOffsets": {
		list(busy, latest, 0, "end"), list(busy, latest, 1, "stable offset"), list(busy, earliest, 0, "log start"),
		list(moving, latest, 0, "end"), list(busy, maxTimestamp, 0, "newest record"),
	},
	"Metadata":                {metadata},
	"DescribeTopicPartitions": {describePartitions},
	"OffsetForLeaderEpoch":    {epochEnd},
	"DeleteRecords":           {deleteRecords},
	"FindRecords":             {findRecord},
	"ShareFetch":              {shareFetch(idle), shareFetch(moving)},
	"OffsetCommit":            {commit},
	"OffsetFetch":             {committed},
	"JoinGroup":               {join},
	"ConsumerGroupHeartbeat":  {consumerHeartbeat},
	"ConsumerGroupDescribe":   {consumerDescribe},
	"ShareGroupHeartbeat":     {shareHeartbeat},
	"ShareGroupDescribe":      {shareDescribe},
	"InitProducerId":          {initProducer},
	"DescribeTransactions":    {describeTransactions},
	"DescribeProducers":       {describeProducers},
	"DescribeConfigs":         {describeRetention},
	"DescribeQuorum":          {describeQuorum},

	"EndTxn":                    {abort},
	"ShareAcknowledge":          {shareAcknowledge},
	"DescribeShareGroupOffsets": {shareOffsets},
	"StreamsGroupHeartbeat":     {streamsHeartbeat},
	"StreamsGroupDescribe":      {streamsDescribe},

	"ElectLeaders":   {fixed(&kmsg.ElectLeadersRequest{Topics: []kmsg.ElectLeadersRequestTopic{}})},
	"Mirrors":        {fixed(&mirrors.Request{Action: mirrors.Describe})},
	"RestoreCluster": {fixed(&restore.Request{Action: restore.Describe})},
	"RemoteStorage":  {fixed(&remotestorage.Request{Action: remotestorage.Describe, Topics: []string{idle}})},

	"FindCoordinator": nil, "Heartbeat": nil, "LeaveGroup": nil, "SyncGroup": nil, "DescribeGroups": nil, "ListGroups": nil,
	"DeleteGroups": nil, "OffsetDelete": nil, "SaslHandshake": nil, "SaslAuthenticate": nil, "ApiVersions": nil,
	"CreateTopics": nil, "DeleteTopics": nil, "CreatePartitions": nil, "AlterConfigs": nil, "IncrementalAlterConfigs": nil,
	"AddPartitionsToTxn": nil, "AddOffsetsToTxn": nil, "WriteTxnMarkers": nil, "TxnOffsetCommit": nil,
	"ListTransactions": nil, "DescribeAcls": nil, "CreateAcls": nil, "DeleteAcls": nil, "ListConfigResources": nil,
	"AlterReplicaLogDirs": nil, "DescribeLogDirs": nil, "AlterPartitionReassignments": nil, "ListPartitionReassignments": nil,
	"CreateDelegationToken": nil, "RenewDelegationToken": nil, "ExpireDelegationToken": nil, "DescribeDelegationToken": nil,
	"DescribeClientQuotas": nil, "AlterClientQuotas": nil, "DescribeUserScramCredentials": nil, "AlterUserScramCredentials": nil,
	"UpdateFeatures": nil, "DescribeCluster": nil, "UnregisterBroker": nil, "UnregisterController": nil,
	"AddRaftVoter": nil, "RemoveRaftVoter": nil, "AlterShareGroupOffsets": nil, "DeleteShareGroupOffsets": nil,
	"StreamsGroupTopologyDescriptionUpdate": nil,
}

func fixed(req kmsg.Request) probe {
	return func(*lane) (kmsg.Request, func(kmsg.Response)) { return req, func(kmsg.Response) {} }
}

// reading gives a reader its type of response.
func reading[R kmsg.Response](read func(R)) func(kmsg.Response) {
	return func(resp kmsg.Response) { read(resp.(R)) }
}

func produceTo(topic string) probe {
	return func(l *lane) (kmsg.Request, func(kmsg.Response)) {
		return l.write(topic, batch.BuilderOptions{}), reading(func(resp *kmsg.ProduceResponse) {
			p := resp.Topics[0].Partitions[0]
			l.shows("log start", topic, p.LogStartOffset)
			l.shows("leader epoch", topic, int64(p.CurrentLeader.LeaderEpoch))
			if p.ErrorCode == 0 {
				l.implies("end", topic, p.BaseOffset+1)
			}
		})
	}
}

func (l *lane) fetch(topic string, offset int64, epoch, waitMs int32) (kmsg.Request, func(kmsg.Response)) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset = offset
	p.CurrentLeaderEpoch = epoch
	p.PartitionMaxBytes = 1

	req := kmsg.NewPtrFetchRequest()
	req.Version = 16
	req.MaxWaitMillis = waitMs
	req.MinBytes = 1 << 20 // It waits in spite of new records.
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: l.ids[topic], Partitions: []kmsg.FetchRequestTopicPartition{p}}}

	return req, reading(func(resp *kmsg.FetchResponse) {
		p := resp.Topics[0].Partitions[0]
		l.shows("end", topic, p.HighWatermark)
		l.shows("stable offset", topic, p.LastStableOffset)
		l.shows("log start", topic, p.LogStartOffset)
		l.shows("leader epoch", topic, int64(p.CurrentLeader.LeaderEpoch))
	})
}

func fetchBusy(waitMs int32) probe {
	return func(l *lane) (kmsg.Request, func(kmsg.Response)) { return l.fetch(busy, l.written.Load(), -1, waitMs) }
}

func fetchFenced(l *lane) (kmsg.Request, func(kmsg.Response)) { return l.fetch(moving, 0, 0, 0) }

// fetchUntilMove waits until its epoch is fenced, and then names the next leader.
func fetchUntilMove(l *lane) (kmsg.Request, func(kmsg.Response)) {
	return l.fetch(moving, 0, l.movingEpoch.Load(), 10*probeWaitMs)
}

func list(topic string, timestamp int64, isolation int8, what string) probe {
	return func(l *lane) (kmsg.Request, func(kmsg.Response)) {
		req := listOffset(topic, timestamp).(*kmsg.ListOffsetsRequest)
		req.Version = 7
		req.IsolationLevel = isolation
		req.Topics[0].Partitions[0].CurrentLeaderEpoch = -1

		return req, reading(func(resp *kmsg.ListOffsetsResponse) {
			p := resp.Topics[0].Partitions[0]
			if timestamp == maxTimestamp {
				l.shows(what, topic, p.Timestamp)
				l.implies("end", topic, p.Offset+1)
			} else {
				l.shows(what, topic, p.Offset)
			}
			if timestamp == latest {
				l.shows("leader epoch", topic, int64(p.LeaderEpoch))
			}
		})
	}
}

func metadata(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new(moving)}}}
	return req, reading(func(resp *kmsg.MetadataResponse) {
		l.shows("leader epoch", moving, int64(resp.Topics[0].Partitions[0].LeaderEpoch))
	})
}

func describePartitions(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.DescribeTopicPartitionsRequest{
		ResponsePartitionLimit: 1, Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: moving}},
	}
	return req, reading(func(resp *kmsg.DescribeTopicPartitionsResponse) {
		l.shows("leader epoch", moving, int64(resp.Topics[0].Partitions[0].LeaderEpoch))
	})
}

func epochEnd(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.OffsetForLeaderEpochRequest{Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic: busy, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{LeaderEpoch: l.busyEpoch}},
	}}}
	return req, reading(func(resp *kmsg.OffsetForLeaderEpochResponse) {
		end := resp.Topics[0].Partitions[0].EndOffset // It includes records that are not committed.
		l.shows("log end", busy, end)
		l.bounds("end", busy, end)
	})
}

func deleteRecords(l *lane) (kmsg.Request, func(kmsg.Response)) {
	return trim(0), reading(func(resp *kmsg.DeleteRecordsResponse) {
		l.shows("log start", busy, resp.Topics[0].Partitions[0].LowWatermark)
	})
}

func findRecord(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &ask.Request{TimeoutMillis: timeoutMs, Query: ask.Query{Topic: busy, Value: []byte(busy), Latest: true}}
	return req, reading(func(resp *ask.Response) {
		if resp.Answer != nil {
			p := resp.Answer.Partitions[0]
			l.shows("end", busy, int64(p.HighWatermark))
			l.shows("stable offset", busy, int64(p.LastStable))
			l.shows("log start", busy, int64(p.LogStart))
		}
	})
}

func shareFetch(topic string) probe {
	return func(l *lane) (kmsg.Request, func(kmsg.Response)) {
		req := &kmsg.ShareFetchRequest{
			Version: 1, GroupID: new("workers"), MemberID: new(l.plain + topic), MaxWaitMillis: probeWaitMs, MaxBytes: 1000, MaxRecords: 1,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: l.ids[topic], Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
		}
		return req, reading(func(resp *kmsg.ShareFetchResponse) {
			for _, t := range resp.Topics {
				if leader := t.Partitions[0].CurrentLeader; leader.LeaderID > 0 {
					l.shows("leader epoch", topic, int64(leader.LeaderEpoch))
				}
			}
		})
	}
}

// shareAcknowledge closes the session of shareFetch(moving). Its response names the leader if that is another broker.
func shareAcknowledge(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.ShareAcknowledgeRequest{
		Version: 1, GroupID: new("workers"), MemberID: new(l.plain + moving), ShareSessionEpoch: -1,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: l.ids[moving], Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{}}}},
	}
	return req, reading(func(resp *kmsg.ShareAcknowledgeResponse) {
		for _, t := range resp.Topics {
			if leader := t.Partitions[0].CurrentLeader; leader.LeaderID > 0 {
				l.shows("leader epoch", moving, int64(leader.LeaderEpoch))
			}
		}
	})
}

func shareOffsets(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: seeking}}}
	return req, reading(func(resp *kmsg.DescribeShareGroupOffsetsResponse) {
		for _, t := range resp.Groups[0].Topics {
			if p := t.Partitions[0]; p.ErrorCode == 0 {
				l.shows("share start offset", seeking, p.StartOffset)
			}
		}
	})
}

func commit(l *lane) (kmsg.Request, func(kmsg.Response)) {
	offset := l.next()
	return commitBusy(l.plain, offset), reading(func(resp *kmsg.OffsetCommitResponse) {
		if resp.Topics[0].Partitions[0].ErrorCode == 0 {
			l.implies("committed offset", l.plain, offset)
		}
	})
}

func committed(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: l.plain}, {Group: busy}}}
	return req, reading(func(resp *kmsg.OffsetFetchResponse) {
		for _, g := range resp.Groups {
			offset := int64(0) // before the first commit
			if len(g.Topics) > 0 {
				offset = g.Topics[0].Partitions[0].Offset
			}
			if g.ErrorCode == 0 {
				l.shows("committed offset", g.Group, offset)
			}
		}
	})
}

// join adds a member, and so waits for the previous one, which does not join again.
func join(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.JoinGroupRequest{
		Version: 3, Group: l.plain + "-classic", SessionTimeoutMillis: timeoutMs, RebalanceTimeoutMillis: probeWaitMs,
		ProtocolType: "probe", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "any"}},
	}
	return req, reading(func(resp *kmsg.JoinGroupResponse) { l.shows("generation", req.Group, int64(resp.Generation)) })
}

// consumerHeartbeat raises the epoch of a member that all lanes share, by joining again with another subscription.
func consumerHeartbeat(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "consumers", MemberID: "member", RebalanceTimeoutMillis: timeoutMs,
		SubscribedTopicNames: []string{fmt.Sprint(l.plain, l.next())}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	return req, reading(func(resp *kmsg.ConsumerGroupHeartbeatResponse) {
		if resp.ErrorCode == 0 {
			l.shows("member epoch", req.Group, int64(resp.MemberEpoch))
		}
	})
}

func consumerDescribe(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"consumers"}}
	return req, reading(func(resp *kmsg.ConsumerGroupDescribeResponse) {
		for _, m := range resp.Groups[0].Members {
			l.shows("member epoch", req.Groups[0], int64(m.MemberEpoch))
		}
	})
}

func shareHeartbeat(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: "sharers", MemberID: "member", SubscribedTopicNames: []string{fmt.Sprint(l.plain, l.next())},
	}
	return req, reading(func(resp *kmsg.ShareGroupHeartbeatResponse) {
		if resp.ErrorCode == 0 {
			l.shows("member epoch", req.GroupID, int64(resp.MemberEpoch))
		}
	})
}

func shareDescribe(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{"sharers"}}
	return req, reading(func(resp *kmsg.ShareGroupDescribeResponse) {
		for _, m := range resp.Groups[0].Members {
			l.shows("member epoch", req.GroupIDs[0], int64(m.MemberEpoch))
		}
	})
}

// streamsHeartbeat raises the epoch of a member that all lanes share, by joining again from another process.
func streamsHeartbeat(l *lane) (kmsg.Request, func(kmsg.Response)) {
	none := []kmsg.TaskIDs{}
	req := &kmsg.StreamsGroupHeartbeatRequest{
		Group: "streams", MemberID: "member", RebalanceTimeoutMillis: timeoutMs, ProcessID: new(fmt.Sprint(l.plain, l.next())),
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{idle}}},
		},
	}
	return req, reading(func(resp *kmsg.StreamsGroupHeartbeatResponse) {
		if resp.ErrorCode == 0 {
			l.shows("streams member epoch", req.Group, int64(resp.MemberEpoch))
		}
	})
}

func streamsDescribe(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.StreamsGroupDescribeRequest{Groups: []string{"streams"}}
	return req, reading(func(resp *kmsg.StreamsGroupDescribeResponse) {
		for _, m := range resp.Groups[0].Members {
			l.shows("streams member epoch", req.Groups[0], int64(m.MemberEpoch))
		}
	})
}

// abort ends an empty transaction of the lane's own producer, which raises its epoch.
func abort(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.EndTxnRequest{Version: 5, TransactionalID: l.txn, ProducerID: l.producer, ProducerEpoch: l.epoch}
	l.epoch++
	return req, reading(func(resp *kmsg.EndTxnResponse) {
		if resp.ErrorCode != 0 {
			l.T.Errorf("%v: the abort of epoch %d has the error %d", l.pipeline, req.ProducerEpoch, resp.ErrorCode)
		}
		l.shows("producer epoch", l.txn, int64(resp.ProducerEpoch))
	})
}

// contested is a transactional id whose epoch all lanes raise.
const contested = "contested"

func initProducer(l *lane) (kmsg.Request, func(kmsg.Response)) {
	return &kmsg.InitProducerIDRequest{TransactionalID: new(contested), TransactionTimeoutMillis: timeoutMs}, reading(func(resp *kmsg.InitProducerIDResponse) {
		if resp.ErrorCode == 0 {
			l.shows("producer epoch", contested, int64(resp.ProducerEpoch))
		}
	})
}

func describeTransactions(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{contested, busy, l.txn}}
	return req, reading(func(resp *kmsg.DescribeTransactionsResponse) {
		for _, s := range resp.TransactionStates {
			if s.ErrorCode == 0 {
				l.shows("producer epoch", s.TransactionalID, int64(s.ProducerEpoch))
			}
		}
	})
}

func describeProducers(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: busy, Partitions: []int32{0}}}}
	return req, reading(func(resp *kmsg.DescribeProducersResponse) {
		for _, p := range resp.Topics[0].Partitions[0].ActiveProducers {
			l.shows("last write", fmt.Sprint("producer ", p.ProducerID), p.LastTimestamp)
		}
	})
}

func describeRetention(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.DescribeConfigsRequest{Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: idle, ConfigNames: []string{"retention.ms"},
	}}}
	return req, reading(func(resp *kmsg.DescribeConfigsResponse) {
		if ms, err := strconv.ParseInt(*resp.Resources[0].Configs[0].Value, 10, 64); err == nil {
			l.shows("setting", idle, ms)
		}
	})
}

func describeQuorum(l *lane) (kmsg.Request, func(kmsg.Response)) {
	req := &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}}
	return req, reading(func(resp *kmsg.DescribeQuorumResponse) {
		for _, t := range resp.Topics {
			l.shows("end", t.Topic, t.Partitions[0].HighWatermark)
		}
	})
}
