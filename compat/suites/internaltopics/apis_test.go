package internaltopics

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

var record = flag.String("record", "", "record the responses of the Kafka brokers at these addresses")

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

const golden = "testdata/kafka.txt"

var settings = []string{
	"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=3",
	"transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=3",
	"share.coordinator.state.topic.num.partitions=1",
}

// cases has an entry for every API: the fields that make its request valid, or nil if it cannot name a topic.
var cases = map[string]fields{
	"Produce":                     {"Acks": -1},
	"Fetch":                       {"ReplicaID": -1, "PartitionMaxBytes": 1024, "ForgottenTopics": nil},
	"ListOffsets":                 {"ReplicaID": -1, "Timestamp": -1},
	"Metadata":                    {"AllowAutoTopicCreation": true},
	"OffsetCommit":                {},
	"OffsetFetch":                 {},
	"CreateTopics":                {"NumPartitions": 1, "ReplicationFactor": 3, "ReplicaAssignment": nil, "Configs": nil},
	"DeleteTopics":                {},
	"DeleteRecords":               {"Offset": -1},
	"OffsetForLeaderEpoch":        {"ReplicaID": -1},
	"AddPartitionsToTxn":          {},
	"WriteTxnMarkers":             {"ProducerID": 777777, "ProducerEpoch": 0},
	"TxnOffsetCommit":             {},
	"DescribeConfigs":             {},
	"AlterConfigs":                {"Name": "cleanup.policy", "Value": "compact"},
	"AlterReplicaLogDirs":         {"Dir": "/no-such-directory"},
	"DescribeLogDirs":             {},
	"CreatePartitions":            {"Count": 2, "Assignment": nil, "ValidateOnly": true},
	"ElectLeaders":                {"ElectionType": 1},
	"IncrementalAlterConfigs":     {"Name": "cleanup.policy", "Value": "compact"},
	"AlterPartitionReassignments": {"Replicas": []int32{1, 2, 3}},
	"ListPartitionReassignments":  {},
	"OffsetDelete":                {},
	"DescribeQuorum":              {},
	"DescribeProducers":           {},
	"DescribeTopicPartitions":     {},
	"ConsumerGroupHeartbeat":      {},
	"ShareFetch":                  {"GroupID": "s", "MemberID": "m", "MaxRecords": 1, "MaxWaitMillis": 5000, "AcknowledgementBatches": nil, "ForgottenTopicsData": nil},
	"ShareAcknowledge":            {"GroupID": "s", "MemberID": "no-session", "ShareSessionEpoch": 1},
	"DescribeShareGroupOffsets":   {"GroupID": "s"},
	"AlterShareGroupOffsets":      {"GroupID": "s"},
	"DeleteShareGroupOffsets":     {"GroupID": "s"},
	"FindRecords":                 {},

	"FindCoordinator": nil, "JoinGroup": nil, "Heartbeat": nil, "LeaveGroup": nil, "SyncGroup": nil, "DescribeGroups": nil,
	"ListGroups": nil, "ApiVersions": nil, "InitProducerId": nil, "AddOffsetsToTxn": nil, "EndTxn": nil, "DeleteGroups": nil,
	"ListConfigResources": nil, "DescribeClientQuotas": nil, "AlterClientQuotas": nil,
	"UpdateFeatures": nil, "DescribeCluster": nil, "UnregisterBroker": nil, "DescribeTransactions": nil,
	"ListTransactions": nil, "AddRaftVoter": nil, "RemoveRaftVoter": nil, "UnregisterController": nil,
	"ConsumerGroupDescribe": nil, "ShareGroupDescribe": nil,
	"ShareGroupHeartbeat": nil, // a subscription only reads topic metadata
	"SaslHandshake":       nil, "SaslAuthenticate": nil, "DescribeUserScramCredentials": nil, "AlterUserScramCredentials": nil,
	"CreateDelegationToken": nil, "RenewDelegationToken": nil, "ExpireDelegationToken": nil, "DescribeDelegationToken": nil,
	"StreamsGroupDescribe": nil, "StreamsGroupTopologyDescriptionUpdate": nil,
	"StreamsGroupHeartbeat": nil, // only a topology names topics; compat/suites/diff sends one with an internal topic
}

// prober sends requests to all brokers of a cluster.
type prober struct {
	t       *testing.T
	brokers []string
	common  fields
	ids     map[string][16]byte
	got     map[string]string
}

func newProber(t *testing.T) *prober {
	return &prober{t: t, ids: map[string][16]byte{meta.ClusterMetadata: {15: 1}}, got: make(map[string]string)}
}

// everywhere sends a request to each broker and returns the sorted results, since leaders differ between runs.
func (p *prober) everywhere(req kmsg.Request) string {
	var all []string
	for _, address := range p.brokers {
		all = append(all, summary(send(p.t, address, req)))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// succeed repeats a request until one of the brokers responds without any error.
func (p *prober) succeed(brokers []string, key kmsg.Key, version int16, f fields) (resp kmsg.Response) {
	p.t.Helper()
	site.Eventually(p.t, func() error {
		for _, address := range brokers {
			if resp = send(p.t, address, build(int16(key), version, p.common, f)); strings.Trim(summary(resp), "[0,]") == "" {
				return nil
			}
		}
		return fmt.Errorf("%s %v keeps failing: %s", key.Name(), f, summary(resp))
	})
	return resp
}

// createInternal creates the internal topics if needed and waits until every broker knows their new ids and leaders.
func (p *prober) createInternal(deleted [16]byte) {
	for kind, topic := range []string{meta.ConsumerOffsets, meta.TransactionState} {
		for _, address := range p.brokers {
			site.Poll(p.t, address+" to know "+topic, func() bool {
				p.succeed([]string{address}, kmsg.FindCoordinator, 2, fields{"CoordinatorKey": "k", "CoordinatorType": kind})
				found := send(p.t, address, build(int16(kmsg.Metadata), 12, fields{"Topic": topic})).(*kmsg.MetadataResponse).Topics[0]
				p.ids[topic] = found.TopicID
				return found.ErrorCode == 0 && found.TopicID != deleted
			})
		}
	}
}

// setUp creates a group with an offset, and an open transaction that may commit offsets for it.
func (p *prober) setUp() {
	b := batch.NewBuilder(batch.BuilderOptions{})
	b.Add(batch.Record{Timestamp: time.Now().UnixMilli(), Key: []byte("key"), Value: []byte("value")})
	records, err := b.Build()
	if err != nil {
		p.t.Fatal(err)
	}
	p.common = fields{
		"Partitions": []int32{0}, "TimeoutMillis": 30_000, "Group": "g", "TransactionalID": "x", "Records": []byte(records),
		"ResourceType": kmsg.ConfigResourceTypeTopic,
	}
	p.createTopic("before")
	p.createInternal([16]byte{})
	p.succeed(p.brokers, kmsg.AlterShareGroupOffsets, 0, fields{"GroupID": "other", "Topic": "before"}) // starts the share coordinator
	p.succeed(p.brokers, kmsg.OffsetCommit, 8, fields{"Topic": "before"})
	init := p.succeed(p.brokers, kmsg.InitProducerID, 4, fields{"TransactionTimeoutMillis": 600_000}).(*kmsg.InitProducerIDResponse)
	p.common["ProducerID"], p.common["ProducerEpoch"] = init.ProducerID, init.ProducerEpoch
	p.succeed(p.brokers, kmsg.AddOffsetsToTxn, 3, nil)
}

func (p *prober) createTopic(name string) {
	f := maps.Clone(cases["CreateTopics"])
	f["Topic"] = name
	p.succeed(p.brokers, kmsg.CreateTopics, 5, f)
}

// oldestInKafka4 has the lowest version in Kafka 4.4 of each API that names a topic and of which Sluice supports older
// ones. The response to Sluice's lowest version must equal the one that is recorded for this version.
var oldestInKafka4 = map[string]int16{
	"ListOffsets": 1, "OffsetCommit": 2, "CreateTopics": 2, "DeleteTopics": 1, "OffsetForLeaderEpoch": 2,
	"WriteTxnMarkers": 1, "DescribeConfigs": 1, "AlterReplicaLogDirs": 1, "DescribeLogDirs": 1,
}

// probe sends one API in its lowest and highest version, in each way that the version can name a topic.
func (p *prober) probe(row api.Row) {
	if strings.HasSuffix(row.Name, "Acls") {
		return // an ACL names a pattern, and no topic is looked up
	}
	if row.Name == "RestoreCluster" {
		return // a backup holds no internal topic
	}
	if row.Name == "RemoteStorage" {
		return // it changes no topic, and an internal topic cannot be tiered
	}
	if row.Name == "Mirrors" {
		return // a mirror names a pattern too; compat/suites/mirror checks that it selects no internal topic
	}
	own, listed := cases[row.Name]
	sent := false
	for _, topic := range []string{meta.ClusterMetadata, meta.ConsumerOffsets, meta.TransactionState} {
		for _, version := range slices.Compact([]int16{row.Min, row.Max}) {
			recorded := max(version, oldestInKafka4[row.Name])
			if *record != "" {
				version = recorded
			}
			for _, by := range []string{"name", "id"} {
				name := fields{"Topic": topic, "TopicNames": []string{topic}, "ResourceName": topic}
				if by == "id" {
					name = fields{"TopicID": p.ids[topic]}
				}
				req := build(row.Key, version, p.common, own, name)
				if bytes.Equal(req.AppendTo(nil), build(row.Key, version, p.common, own).AppendTo(nil)) {
					continue
				}
				sent = true
				label := fmt.Sprintf("%s v%d %s by %s", row.Name, recorded, topic, by)
				p.got[label] = p.everywhere(req)
				if row.Name == "DeleteTopics" && strings.Contains(p.got[label], "[0]") {
					p.createInternal(p.ids[topic])
				}
			}
		}
	}
	if !listed || sent != (own != nil) {
		p.t.Errorf("%s needs a correct entry in cases (it can name a topic: %v)", row.Name, sent)
	}
}

// run probes all APIs. Deletion comes last because it destroys the group and the transaction.
func (p *prober) run() {
	p.setUp()
	for _, deleting := range []bool{false, true} {
		for _, row := range api.Supported {
			if (row.Name == "DeleteTopics") == deleting {
				p.probe(row)
			}
		}
	}
}

func readResponses(t *testing.T, path string) map[string]string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	all := make(map[string]string)
	for line := range strings.SplitSeq(string(text), "\n") {
		if label, result, ok := strings.Cut(line, ": "); ok && line[0] != '#' {
			all[label] = result
		}
	}
	return all
}

func TestEveryAPI(t *testing.T) {
	if *record != "" {
		p := newProber(t)
		p.brokers = strings.Split(*record, ",")
		p.run()
		text := []byte("# Error codes of three Apache Kafka 4.4.0 brokers, outermost first. Written by -record.\n")
		for _, label := range slices.Sorted(maps.Keys(p.got)) {
			text = fmt.Appendf(text, "%s: %s\n", label, p.got[label])
		}
		if err := os.WriteFile(golden, text, 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	bubble.Test(t, func(t *testing.T) {
		p := newProber(t)
		brokers := cluster.StartSeveral(t, 3, cluster.Options{Overrides: append([]string{"sluice.balancer.enable=false"}, settings...)})
		for _, b := range brokers {
			p.brokers = append(p.brokers, b.Address())
		}
		want := readResponses(t, golden)
		maps.Copy(want, readResponses(t, "testdata/differences.txt"))
		p.run()
		for _, label := range slices.Sorted(maps.Keys(p.got)) {
			if p.got[label] != want[label] {
				t.Errorf("%s: %s, want %s", label, p.got[label], want[label])
			}
		}
		if len(p.got) != len(want) {
			t.Errorf("made %d requests, recorded are %d", len(p.got), len(want))
		}
		for _, b := range brokers {
			b.Kill()
		}
		cluster.StartAll(t, brokers)
		p.createTopic("after")
	})
}
