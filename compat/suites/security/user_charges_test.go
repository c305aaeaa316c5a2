//go:build synctests

package security

import (
	"fmt"
	"maps"
	"math"
	"path"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// withoutCharge lists the APIs that need no row in stateRows. A new API must be here or in a row.
var withoutCharge = map[string][]int16{
	"keeps nothing":         {2, 9, 10, 15, 16, 17, 18, 23, 29, 32, 35, 36, 41, 46, 48, 50, 55, 60, 61, 65, 66, 69, 74, 75, 77, 89, 90, 93, 15000},
	"changes or ends state": {12, 13, 20, 21, 26, 27, 31, 39, 40, 42, 47, 79, 92},
	"is charged like the topics or the share groups of a row": {3, 37, 91},
	"has a fixed limit":            {33, 38, 44, 71, 72},
	"needs a right on the cluster": {30, 34, 43, 45, 49, 51, 57, 64, 80, 81, 94, 15001, 15002, 15003, 15004},
}

// thing is one of the many that a row creates.
type thing struct {
	n          int
	name       string
	topic      string
	id         [16]byte
	partitions []int32
	responses  []kmsg.Response // to its earlier steps
}

func (x *thing) producer() *kmsg.InitProducerIDResponse {
	return x.responses[0].(*kmsg.InitProducerIDResponse)
}

// stateRow creates one kind of state. Its steps are the requests for one thing.
type stateRow struct {
	name   string
	counts [2]int // of things, on a topic of 1 and of 1,000 partitions
	steps  steps
}

type steps = []func(*thing) kmsg.Request

func each[T any](partitions []int32, element func(int32) T) (all []T) {
	for _, p := range partitions {
		all = append(all, element(p))
	}
	return all
}

// produceStep writes one record to each partition, with ten producers for a thing if there is only one.
func produceStep(x *thing) kmsg.Request {
	topic := kmsg.ProduceRequestTopic{TopicID: x.id}
	for i := range max(1, 10/len(x.partitions)) {
		records := batchOf(batch.BuilderOptions{Producer: &batch.Producer{ID: kafkaproto.ProducerID(1e6 + 10*x.n + i)}}, "k")
		for _, p := range x.partitions {
			topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: records})
		}
	}
	return &kmsg.ProduceRequest{Version: 13, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{topic}}
}

func transactionRows() []stateRow {
	initialize := func(x *thing) kmsg.Request {
		return &kmsg.InitProducerIDRequest{Version: 2, TransactionalID: &x.name, TransactionTimeoutMillis: 900_000}
	}
	return []stateRow{
		{"transactional ids", [2]int{4000, 0}, steps{initialize}},
		{"open transactions", [2]int{800, 60}, steps{initialize, func(x *thing) kmsg.Request {
			return &kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: x.name, ProducerID: x.producer().ProducerID,
				Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: x.topic, Partitions: x.partitions}}}
		}}},
		{"pending offsets", [2]int{300, 3}, steps{initialize, func(x *thing) kmsg.Request {
			return &kmsg.AddOffsetsToTxnRequest{Version: 3, TransactionalID: x.name, ProducerID: x.producer().ProducerID, Group: x.name}
		}, func(x *thing) kmsg.Request {
			type partition = kmsg.TxnOffsetCommitRequestTopicPartition
			return &kmsg.TxnOffsetCommitRequest{Version: 2, TransactionalID: x.name, ProducerID: x.producer().ProducerID, Group: x.name,
				Topics: []kmsg.TxnOffsetCommitRequestTopic{
					{Topic: x.topic, Partitions: each(x.partitions, func(p int32) partition { return partition{Partition: p, LeaderEpoch: -1} })},
				}}
		}}},
	}
}

func groupRows() []stateRow {
	streams := func(x *thing) kmsg.Request {
		return topicIDs{}.request(kmsg.StreamsGroupHeartbeat, 0, streamsJoin(x.name, topology(x.topic)))
	}
	return []stateRow{
		{"offsets", [2]int{1000, 24}, steps{func(x *thing) kmsg.Request {
			type partition = kmsg.OffsetCommitRequestTopicPartition
			return &kmsg.OffsetCommitRequest{Version: 7, Group: x.name, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
				{Topic: x.topic, Partitions: each(x.partitions, func(p int32) partition { return partition{Partition: p, LeaderEpoch: -1} })},
			}}
		}}},
		{"classic groups", [2]int{800, 150}, steps{func(x *thing) kmsg.Request {
			subscription := kmsg.ConsumerMemberMetadata{Topics: []string{x.topic}}
			return &kmsg.JoinGroupRequest{Version: 3, Group: x.name, SessionTimeoutMillis: 900_000, RebalanceTimeoutMillis: 900_000,
				ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}}
		}, func(x *thing) kmsg.Request {
			joined := x.responses[0].(*kmsg.JoinGroupResponse)
			assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: x.topic, Partitions: x.partitions}}}
			return &kmsg.SyncGroupRequest{Version: 2, Group: x.name, Generation: joined.Generation, MemberID: joined.MemberID,
				GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: assignment.AppendTo(nil)}}}
		}}},
		{"consumer groups", [2]int{400, 10}, steps{func(x *thing) kmsg.Request {
			return &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: x.name, MemberID: shareMember, RebalanceTimeoutMillis: 900_000,
				SubscribedTopicNames: []string{x.topic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
		}}},
		{"streams groups", [2]int{250, 6}, steps{streams}},
	}
}

// router returns a function that gives the broker for a request.
func (c aclCluster) router() func(kmsg.Request) int32 {
	find := &kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "x", CoordinatorType: 1}
	groups, txns := c.coordinator(), c.as("admin", 1).succeed(find).(*kmsg.FindCoordinatorResponse).NodeID
	return func(req kmsg.Request) int32 {
		switch kmsg.Key(req.Key()) {
		case kmsg.Produce, kmsg.Fetch, kmsg.ShareFetch:
			return 1
		case kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn:
			return txns
		default:
			return groups
		}
	}
}

func stateRows() []stateRow {
	return slices.Concat(groupRows(), transactionRows(), []stateRow{
		{"fetch sessions", [2]int{1200, 8}, steps{func(x *thing) kmsg.Request {
			type partition = kmsg.FetchRequestTopicPartition
			return &kmsg.FetchRequest{Version: 16, ReplicaState: kmsg.NewFetchRequestReplicaState(), Topics: []kmsg.FetchRequestTopic{{
				TopicID: x.id, Partitions: each(x.partitions, func(p int32) partition {
					return partition{Partition: p, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1}
				}),
			}}}
		}}},
		{"share groups", [2]int{200, 1}, steps{func(x *thing) kmsg.Request {
			return &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: x.name, MemberID: shareMember, SubscribedTopicNames: []string{x.topic}}
		}, func(x *thing) kmsg.Request {
			type partition = kmsg.ShareFetchRequestTopicPartition
			return &kmsg.ShareFetchRequest{Version: 1, GroupID: &x.name, MemberID: new(shareMember), MaxBytes: 1 << 20, MaxRecords: 1,
				Topics: []kmsg.ShareFetchRequestTopic{
					{TopicID: x.id, Partitions: each(x.partitions, func(p int32) partition { return partition{Partition: p} })},
				}}
		}}},
		{"producers, with a follower", [2]int{800, 16}, steps{produceStep}},
	})
}

// heapAndCharges lets the brokers come to rest, and returns the live heap and the charges of all three.
func heapAndCharges() (int64, map[string]int64) {
	time.Sleep(3 * time.Second)
	runtime.GC() // The first collection only ages the pools of buffers.
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc) - buffers(), memory.States()
}

// buffers estimates the heap of the packages whose buffers and samples come and go, whatever the clients have created.
func buffers() (bytes int64) {
	n, _ := runtime.MemProfile(nil, false)
	records := make([]runtime.MemProfileRecord, n+1000)
	n, _ = runtime.MemProfile(records, false)
	for _, r := range records[:n] {
		for frames, more := runtime.CallersFrames(r.Stack()), true; more; {
			var f runtime.Frame
			if f, more = frames.Next(); !strings.Contains(f.Function, "sluicelog") {
				continue
			}
			if isBuffer(path.Base(f.Function)) {
				sampled := 1 - math.Exp(-float64(r.InUseBytes()/r.InUseObjects())/float64(runtime.MemProfileRate))
				bytes += int64(float64(r.InUseBytes()) / sampled)
			}
			break
		}
	}
	return bytes
}

// isBuffer reports whether a function allocates buffers. They include each log's bounded caches of recent batch headers and
// Raft entries, which any batch fills, with or without a producer.
func isBuffer(function string) bool {
	pkg, _, _ := strings.Cut(function, ".")
	return slices.Contains(list("transport wal memnet admin activity headers positions"), pkg) || function == "store.(*ring).add"
}

// create pipelines the requests of a row, and notes their keys.
func (r stateRow) create(conns []*aclConn, like thing, brokerOf func(kmsg.Request) int32, count int, keys map[int16]bool) {
	pipelined := max(1, 50/len(like.partitions)) // A burst on every partition would enlarge its replication queues.
	for first := 0; first < count; first += pipelined {
		time.Sleep(time.Millisecond) // On a busy machine, a whole row in one instant looks like a stopped clock.
		things := make([]thing, min(pipelined, count-first))
		for i := range things {
			things[i] = like
			things[i].n, things[i].name = first+i, fmt.Sprint(r.name, "-", like.topic, "-", first+i)
		}
		for _, step := range r.steps {
			requests := make([]kmsg.Request, len(things))
			for i := range things {
				requests[i] = step(&things[i])
			}
			conn := conns[brokerOf(requests[0])-1]
			keys[requests[0].Key()] = true
			for _, req := range requests {
				conn.send(req)
			}
			for i, req := range requests {
				things[i].responses = append(things[i].responses, conn.receive(req))
			}
			for i, req := range requests {
				if last := &things[i].responses[len(things[i].responses)-1]; strings.Contains(summarize(*last), "ErrorCode") {
					*last = conn.succeed(req)
				}
			}
		}
	}
}

// TestChargesAgreeWithTheHeap creates much of each kind of state that requests leave behind, on three brokers.
// The charges must grow by between half and twice as much as the heap.
func TestChargesAgreeWithTheHeap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		runtime.MemProfileRate = 16 << 10 // The bubble has its own process.
		settings := list("max.incremental.fetch.session.cache.slots=2000 group.streams.initial.rebalance.delay.ms=0")
		settings = append(settings, "sluice.client.history.enable=false") // It has a bound of its own, and denies no request.
		for _, kind := range list("consumer share streams") {
			settings = append(settings, "group."+kind+".session.timeout.ms=900000", "group."+kind+".max.session.timeout.ms=900000")
		}
		c := startACLCluster(t, settings...)
		c.grant("worker", acl.All, acl.Topic("*"), acl.Group("*"), acl.TransactionalID("*"))
		brokerOf := c.router()
		conns := []*aclConn{c.as("worker", 1), c.as("worker", 2), c.as("worker", 3)}
		topics := []thing{c.topicLedByOne(conns[0], "narrow", 1)}
		heap, _ := heapAndCharges()
		topics = append(topics, c.topicLedByOne(conns[0], "wide", 1000))
		withTopic, _ := heapAndCharges()
		c.compareTopicCharges((withTopic - heap) / 2)

		keys, kinds := map[int16]bool{kmsg.CreateTopics.Int16(): true}, map[string]bool{}
		warmUp := groupRows()[0] // The buffers of the coordinator grow once.
		warmUp.name = "warm-up"
		warmUp.create(conns, topics[1], brokerOf, warmUp.counts[1], keys)
		before, charges := heapAndCharges()
		for _, r := range stateRows() {
			for i, topic := range topics {
				if r.counts[i] == 0 {
					continue
				}
				r.create(conns, topic, brokerOf, r.counts[i], keys)
				after, now := heapAndCharges()
				var charged int64
				for kind, bytes := range now {
					charged += bytes - charges[kind]
					kinds[kind] = kinds[kind] || bytes > charges[kind]
				}
				held, report := after-before, t.Logf
				if charged > 2*held || held > 2*charged {
					report = t.Errorf
				}
				report("%s on %d partitions: %d KiB charged, %d KiB held", r.name, len(topic.partitions), charged>>10, held>>10)
				before, charges = after, now
			}
		}
		for kind := range charges {
			if !kinds[kind] {
				t.Errorf("no row creates %s", kind)
			}
		}
		exempt := slices.Concat(slices.Collect(maps.Values(withoutCharge))...)
		for _, api := range conns[0].succeed(&kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse).ApiKeys {
			if !keys[api.ApiKey] && !slices.Contains(exempt, api.ApiKey) {
				t.Errorf("%s (%d) needs a row, or an entry in withoutCharge", kmsg.NameForKey(api.ApiKey), api.ApiKey)
			}
		}
	})
}

// topicLedByOne creates a topic whose partitions broker 1 leads, and waits until each has a committed record.
func (c aclCluster) topicLedByOne(conn *aclConn, name string, partitions int32) thing {
	x := thing{topic: name}
	for p := range partitions {
		x.partitions = append(x.partitions, p)
	}
	type replicas = kmsg.CreateTopicsRequestTopicReplicaAssignment
	created := conn.succeed(&kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: name, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: each(x.partitions, func(p int32) replicas { return replicas{Partition: p, Replicas: []int32{1, 2}} }),
	}}})
	x.id = created.(*kmsg.CreateTopicsResponse).Topics[0].TopicID
	type partition = kmsg.ProduceRequestTopicPartition
	records := batchOf(batch.BuilderOptions{}, "k")
	conn.succeed(&kmsg.ProduceRequest{Version: 13, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
		{TopicID: x.id, Partitions: each(x.partitions, func(p int32) partition { return partition{Partition: p, Records: records} })},
	}})
	return x
}

// compareTopicCharges brackets the charge for the user's topics, which only the controller computes, between two limits.
func (c aclCluster) compareTopicCharges(heldByEach int64) {
	c.t.Logf("topics: %d KiB held by each broker", heldByEach>>10)
	next, conn := c.creation("next").(*kmsg.CreateTopicsRequest), c.as("worker", 1)
	next.ValidateOnly = true
	for _, try := range []struct {
		limit    int64
		rejected bool
	}{{heldByEach / 2, true}, {2 * heldByEach, false}, {-1, false}} {
		c.as("admin", 1).succeed(c.alteration(kmsg.ConfigResourceTypeBroker, "", fmt.Sprint("sluice.user.max.bytes=", try.limit)))
		time.Sleep(time.Second)
		if code := conn.call(next).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; (code == kerr.PolicyViolation.Code) != try.rejected {
			c.t.Errorf("topics hold %d bytes, and a limit of %d gives error %d", heldByEach, try.limit, code)
		}
	}
}
