//go:build synctests

package distance

import (
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

const (
	scriptLength = 40
	timeoutMs    = 60_000

	latest       = -1
	earliest     = -2
	maxTimestamp = -3
)

// script draws requests without seeing their responses. Markers race even with requests that are sent one at a time, so
// transactions have a topic and a group of their own, which are read only at the end.
type script struct {
	rng   *rand.Rand
	plain string // a topic and a group
	txn   string // a topic, a group and a transactional id
	bumps bool   // transaction version 2

	producer               int64
	epoch                  int16
	sequence               int32
	hasPartition, hasGroup bool // the open transaction
}

func newScript(name string, seed uint64) *script {
	return &script{rng: rand.New(rand.NewPCG(seed, 0)), plain: name + "-plain", txn: name + "-txn", bumps: seed%3 == 2}
}

func (s *script) draw(n int) (requests []kmsg.Request) {
	kinds := []func() kmsg.Request{s.produce, s.ofTransaction, s.ofTransaction, s.ofGroup, s.administrative}
	for range n {
		requests = append(requests, kinds[s.rng.IntN(len(kinds))]())
	}
	return requests
}

func (s *script) finalState() []kmsg.Request {
	return []kmsg.Request{
		listOffset(s.plain, earliest), listOffset(s.plain, latest), listOffset(s.txn, latest),
		fetchOffsets(s.plain), fetchOffsets(s.txn), s.describeTransaction(),
	}
}

func (s *script) ofTransaction() kmsg.Request {
	switch n := s.rng.IntN(12); {
	case n == 0:
		return s.initProducer()
	case n == 1:
		return s.describeTransaction()
	case n < 6 && (s.hasPartition || s.hasGroup):
		return s.end()
	case n < 9 && (s.hasPartition || s.bumps):
		return s.produceInTransaction()
	case n < 9:
		return s.addPartition()
	case s.hasGroup || s.bumps:
		return s.commitInTransaction()
	default:
		s.hasGroup = true
		return &kmsg.AddOffsetsToTxnRequest{TransactionalID: s.txn, ProducerID: s.producer, ProducerEpoch: s.epoch, Group: s.txn}
	}
}

func (s *script) ofGroup() kmsg.Request {
	heartbeat := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	heartbeat.Version = 1
	heartbeat.Group = s.plain
	heartbeat.MemberID = "member"

	switch s.rng.IntN(10) {
	case 0:
		return &kmsg.DeleteGroupsRequest{Groups: []string{s.plain}}
	case 1:
		return &kmsg.OffsetDeleteRequest{Group: s.plain, Topics: []kmsg.OffsetDeleteRequestTopic{{
			Topic: s.plain, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}},
		}}}
	case 2:
		heartbeat.RebalanceTimeoutMillis = timeoutMs
		heartbeat.SubscribedTopicNames = []string{"absent"}
		heartbeat.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		return heartbeat
	case 3:
		heartbeat.MemberEpoch = -1
		return heartbeat
	case 4, 5:
		return fetchOffsets(s.plain)
	case 6:
		return s.commitOffset(s.txn)
	default:
		return s.commitOffset(s.plain)
	}
}

func (s *script) administrative() kmsg.Request {
	switch s.rng.IntN(12) {
	case 0:
		return &kmsg.DeleteTopicsRequest{Version: 1, TimeoutMillis: timeoutMs, TopicNames: []string{s.plain}}
	case 1, 2:
		return createTopic(s.plain, 1) // One replica needs no election, which would race with the next request.
	case 3, 4:
		return &kmsg.DeleteRecordsRequest{TimeoutMillis: timeoutMs, Topics: []kmsg.DeleteRecordsRequestTopic{{
			Topic: s.plain, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: latest}},
		}}}
	case 5, 6:
		limit := []string{"100", "100000"}[s.rng.IntN(2)]
		return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: s.plain,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "max.message.bytes", Value: &limit}},
		}}}
	case 7:
		return s.metadata()
	case 8:
		return listOffset(s.plain, earliest)
	default:
		return listOffset(s.plain, latest)
	}
}

// version returns the first version of an API that belongs to transaction version 2, or the one before it.
func (s *script) version(bumpsFrom int16) int16 {
	if s.bumps {
		return bumpsFrom
	}
	return bumpsFrom - 1
}

func (s *script) nextTransaction(newEpoch bool) {
	s.hasPartition = false
	s.hasGroup = false
	if newEpoch {
		s.epoch++
		s.sequence = 0
	}
}

func (s *script) initProducer() kmsg.Request {
	if s.hasPartition || s.hasGroup { // The abort takes an epoch too.
		s.epoch++
	}
	s.nextTransaction(true)
	return &kmsg.InitProducerIDRequest{TransactionalID: &s.txn, TransactionTimeoutMillis: timeoutMs}
}

func (s *script) addPartition() kmsg.Request {
	s.hasPartition = true
	return &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: s.txn, ProducerID: s.producer, ProducerEpoch: s.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: s.txn, Partitions: []int32{0}}},
	}
}

func (s *script) end() kmsg.Request {
	defer s.nextTransaction(s.bumps)
	return &kmsg.EndTxnRequest{
		Version: s.version(5), TransactionalID: s.txn, ProducerID: s.producer, ProducerEpoch: s.epoch, Commit: s.rng.IntN(2) == 0,
	}
}

func (s *script) describeTransaction() kmsg.Request {
	return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{s.txn}}
}

func (s *script) produce() kmsg.Request { return s.write(s.plain, batch.BuilderOptions{}) }

func (s *script) produceInTransaction() kmsg.Request {
	req := s.write(s.txn, batch.BuilderOptions{Transactional: true, Producer: &batch.Producer{
		ID: kafkaproto.ProducerID(s.producer), Epoch: kafkaproto.ProducerEpoch(s.epoch), BaseSequence: s.sequence,
	}})
	req.TransactionID = &s.txn

	s.sequence++
	s.hasPartition = true
	return req
}

func (s *script) write(topic string, o batch.BuilderOptions) *kmsg.ProduceRequest {
	builder := batch.NewBuilder(o)
	builder.Add(batch.Record{Timestamp: time.Now().UnixMilli(), Value: make([]byte, s.rng.IntN(64))})
	records, err := builder.Build()
	if err != nil {
		panic(err)
	}

	return &kmsg.ProduceRequest{Version: s.version(12), Acks: -1, TimeoutMillis: timeoutMs, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}},
	}}}
}

func (s *script) commitInTransaction() kmsg.Request {
	s.hasGroup = true
	return &kmsg.TxnOffsetCommitRequest{
		Version: s.version(5), TransactionalID: s.txn, ProducerID: s.producer, ProducerEpoch: s.epoch, Group: s.txn, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: s.txn, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: s.rng.Int64N(1000), LeaderEpoch: -1}},
		}},
	}
}

func (s *script) commitOffset(name string) kmsg.Request {
	return &kmsg.OffsetCommitRequest{Version: 5, Group: name, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: s.rng.Int64N(1000)}},
	}}}
}

func (s *script) metadata() kmsg.Request {
	return &kmsg.MetadataRequest{Version: 4, Topics: []kmsg.MetadataRequestTopic{{Topic: &s.plain}}}
}

func fetchOffsets(group string) kmsg.Request {
	return &kmsg.OffsetFetchRequest{Version: 3, Group: group}
}

func listOffset(topic string, timestamp int64) kmsg.Request {
	return &kmsg.ListOffsetsRequest{Version: 2, ReplicaID: -1, IsolationLevel: 1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp}},
	}}}
}

func createTopic(name string, replicas ...int32) kmsg.Request {
	return &kmsg.CreateTopicsRequest{Version: 2, TimeoutMillis: timeoutMs, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: name, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}}}
}
