package largest

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// The state of the broker under test.
const (
	// Large is a topic with one uncompressed record of 20 MB. Every record has the key Key.
	Large = "large"
	// Packed is a topic with one compressed record of 30 MiB, whose bytes JSON must escape.
	Packed = "packed"
	// History is a topic with 100 compressed records of 900 kB.
	History = "history"
	// Wide is a topic with 100 partitions.
	Wide = "wide"
	// Group has an offset with 4 kB of metadata in every partition of Wide. There are 20,000 other groups.
	Group = "group"
	// Joined is a group whose member has 400 kB of metadata and as large an assignment.
	Joined = "joined"
	// Subject has 8 versions of 900 kB, with the ids from 1 on. There are also 100 transactional ids of 10 kB.
	Subject = "subject"
	Key     = "k"
)

// API is the entry of a Kafka API. Every API also receives the request of Fill.
type API struct {
	// Harmless, if set, adjusts the filled request so that it stores nothing.
	Harmless func(kmsg.Request)
	// Outputs are small requests with large responses.
	Outputs []kmsg.Request
}

// APIs has an entry for each name in api.Supported. An empty entry claims that the request's size bounds the response's,
// or that the response lists only brokers.
var APIs = map[string]API{
	"Produce": {Harmless: func(r kmsg.Request) { r.(*kmsg.ProduceRequest).Acks = 1 }},
	"Fetch": outputs(&kmsg.FetchRequest{Version: 11, ReplicaID: -1, SessionEpoch: -1, MaxBytes: 1 << 30, Topics: []kmsg.FetchRequestTopic{
		{Topic: Large, Partitions: []kmsg.FetchRequestTopicPartition{{CurrentLeaderEpoch: -1, PartitionMaxBytes: 1 << 30}}},
	}}),
	"ListOffsets": {}, "OffsetCommit": {}, "FindCoordinator": {}, "JoinGroup": {}, "Heartbeat": {}, "LeaveGroup": {}, "SyncGroup": {},
	"Metadata":       outputs(&kmsg.MetadataRequest{Version: 12}),
	"OffsetFetch":    outputs(&kmsg.OffsetFetchRequest{Version: 7, Group: Group}),
	"DescribeGroups": outputs(&kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{Group, Joined}}),
	"ListGroups":     outputs(&kmsg.ListGroupsRequest{Version: 5}),
	"SaslHandshake":  {}, "SaslAuthenticate": {}, "ApiVersions": {},
	"CreateTopics": {Harmless: func(r kmsg.Request) { r.(*kmsg.CreateTopicsRequest).ValidateOnly = true }},
	"DeleteTopics": {}, "DeleteRecords": {}, "CreatePartitions": {}, "OffsetForLeaderEpoch": {},
	"InitProducerId": {}, "AddPartitionsToTxn": {}, "AddOffsetsToTxn": {}, "EndTxn": {}, "WriteTxnMarkers": {}, "TxnOffsetCommit": {},
	"DescribeAcls": outputs(&kmsg.DescribeACLsRequest{Version: 3, ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}),
	"CreateAcls":   {}, "DeleteAcls": {},
	"DescribeConfigs": {
		Harmless: func(r kmsg.Request) { // Every group has settings, whether it exists or not.
			req := r.(*kmsg.DescribeConfigsRequest)
			req.IncludeSynonyms, req.IncludeDocumentation = true, true
			for i := range req.Resources {
				req.Resources[i].ResourceType, req.Resources[i].ConfigNames = kmsg.ConfigResourceTypeGroupConfig, nil
			}
		},
		Outputs: []kmsg.Request{&kmsg.DescribeConfigsRequest{
			Version: 4, IncludeSynonyms: true, IncludeDocumentation: true,
			Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"}},
		}},
	},
	"AlterConfigs": {}, "IncrementalAlterConfigs": {}, "AlterReplicaLogDirs": {},
	"ListConfigResources":   outputs(&kmsg.ListConfigResourcesRequest{Version: 1}),
	"DescribeLogDirs":       outputs(&kmsg.DescribeLogDirsRequest{Version: 4}),
	"CreateDelegationToken": {}, "RenewDelegationToken": {}, "ExpireDelegationToken": {},
	"DescribeDelegationToken": outputs(&kmsg.DescribeDelegationTokenRequest{Version: 3}),
	"DeleteGroups":            {}, "OffsetDelete": {}, "AlterPartitionReassignments": {},
	"ElectLeaders":                 outputs(&kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: 10_000}),
	"ListPartitionReassignments":   outputs(&kmsg.ListPartitionReassignmentsRequest{}),
	"DescribeClientQuotas":         outputs(&kmsg.DescribeClientQuotasRequest{Version: 1}),
	"DescribeUserScramCredentials": outputs(&kmsg.DescribeUserSCRAMCredentialsRequest{}),
	"AlterClientQuotas":            {}, "AlterUserScramCredentials": {},
	"DescribeQuorum": {}, "UpdateFeatures": {}, "DescribeCluster": {}, "UnregisterBroker": {}, "UnregisterController": {},
	"AddRaftVoter": {}, "RemoveRaftVoter": {},
	"DescribeProducers": outputs(&kmsg.DescribeProducersRequest{
		Topics: []kmsg.DescribeProducersRequestTopic{{Topic: History, Partitions: []int32{0}}},
	}),
	"DescribeTransactions":    {},
	"ListTransactions":        outputs(&kmsg.ListTransactionsRequest{}),
	"DescribeTopicPartitions": outputs(&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1 << 30}),
	"ConsumerGroupHeartbeat":  {}, "ConsumerGroupDescribe": {},
	"ShareGroupHeartbeat": {}, "ShareGroupDescribe": {}, "ShareFetch": {}, "ShareAcknowledge": {},
	"DescribeShareGroupOffsets": {}, "AlterShareGroupOffsets": {}, "DeleteShareGroupOffsets": {},
	"StreamsGroupHeartbeat": {}, "StreamsGroupDescribe": {}, "StreamsGroupTopologyDescriptionUpdate": {},
	"FindRecords": outputs(
		&ask.Request{Query: ask.Query{Topic: Large, Value: []byte(Key), Latest: true}},
		&ask.Request{Query: ask.Query{Topic: Packed, At: &ask.At{}}},
		&ask.Request{Query: ask.Query{Topic: History, Value: []byte(Key)}},
	),
	"Mirrors":        outputs(&mirrors.Request{Action: mirrors.Describe}),
	"RemoteStorage":  outputs(&remotestorage.Request{Action: remotestorage.Describe}),
	"RestoreCluster": outputs(&restore.Request{Action: restore.Describe}),
}

func outputs(requests ...kmsg.Request) API { return API{Outputs: requests} }

// Fill returns a request that the broker estimates at nearly limit bytes, if the API allows so large a request. Its first
// array is as long as that permits, with a distinct name in each element.
func Fill(key, version int16, limit int) kmsg.Request {
	const opaqueCost, slack = 16, 1 << 10
	switch text := strings.Repeat("x", limit/opaqueCost/2-slack); key {
	case ask.Key:
		return &ask.Request{Query: ask.Query{Topic: Wide, Field: ask.FieldHeader + text, Value: []byte(text[:len(text)/4*3])}}
	case remotestorage.Key:
		return &remotestorage.Request{Action: remotestorage.Describe, Topics: make([]string, len(text)*2/3)}
	case mirrors.Key:
		return &mirrors.Request{Action: mirrors.Describe, Accept: make([]string, len(text)*2/3)}
	case restore.Key:
		return &restore.Request{Action: restore.Describe, Exclude: make([]string, len(text)*2/3)}
	}
	req := kmsg.RequestForKey(key)
	req.SetVersion(version)
	size := len(req.AppendTo(nil))
	v := reflect.ValueOf(req).Elem()
	for _, field := range v.Fields() {
		if !isArray(field) {
			continue
		}
		empty := reflect.ValueOf(field.Interface())
		field.Set(reflect.MakeSlice(field.Type(), 1, 1))
		cost := elementCost + fill(field.Index(0), 0)
		if len(req.AppendTo(nil)) <= size { // The version does not have this field.
			field.Set(empty)
			continue
		}
		n := (limit - slack) / cost
		field.Set(reflect.MakeSlice(field.Type(), n, n))
		for i := range n {
			fill(field.Index(i), i)
		}
		return req
	}
	for _, field := range v.Fields() {
		if field.Kind() == reflect.String {
			field.SetString(strings.Repeat("x", 1<<15-1))
		}
	}
	return req
}

// The broker's estimates, as docs/reference/limits.md gives them.
const elementCost, stringCost = 512, 4

func isArray(v reflect.Value) bool {
	return v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8
}

// fill gives a value the number i as its names and ids, and one element in each array. It returns an upper bound of the
// broker's estimate.
func fill(v reflect.Value, i int) (cost int) {
	switch {
	case !v.CanSet():
	case v.Kind() == reflect.String:
		v.SetString("n" + strconv.Itoa(1e7 + i)[1:])
		return stringCost * v.Len()
	case v.Kind() == reflect.Pointer && v.Type().Elem().Kind() == reflect.String:
		v.Set(reflect.New(v.Type().Elem()))
		return fill(v.Elem(), i)
	case v.Kind() == reflect.Array:
		reflect.Copy(v, reflect.ValueOf(fmt.Appendf(nil, "%016d", i)))
	case isArray(v):
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		return elementCost + fill(v.Index(0), i)
	case v.Kind() == reflect.Struct:
		if defaulted, ok := v.Addr().Interface().(interface{ Default() }); ok {
			defaulted.Default()
		}
		for n := range v.NumField() { // Value.Fields would describe each field of each of a million elements.
			field := v.Field(n)
			if field.Kind() != reflect.Array || v.Type().Field(n).Name != "ReplicaDirectoryID" { // A tagged field costs more.
				cost += fill(field, i)
			}
		}
	}
	return cost
}
