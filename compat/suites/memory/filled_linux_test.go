package memory

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/compat/suites/memory/largest"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

const (
	largeBytes = 20_000_000
	manyGroups = 20_000
)

// filled is a broker with the state that package largest describes.
type filled struct {
	broker
	listeners map[string]string // HTTP addresses by setting
}

func startFilled(t *testing.T) filled {
	overrides := []string{"super.users=User:ANONYMOUS", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
	overrides = append(overrides, "group.initial.rebalance.delay.ms=0", "transaction.state.log.num.partitions=1")
	listeners := make(map[string]string)
	for _, route := range largest.Routes {
		if route.Listener != "" && listeners[route.Listener] == "" {
			listeners[route.Listener] = cluster.FreeAddress(t)
			overrides = append(overrides, route.Listener+"="+listeners[route.Listener])
		}
	}
	b := filled{listeners: listeners}
	b.broker, listeners["sluice.http.listeners"] = startWithHTTP(t, largestLimitMiB, overrides...)

	b.store(largest.Large, 1, kgo.NoCompression(), largeValue(), 1)
	b.store(largest.Packed, 1, kgo.ZstdCompression(), bytes.Repeat([]byte(`xxxxxxx"`), 30<<20/8), 1)
	b.store(largest.History, 1, kgo.ZstdCompression(), bytes.Repeat([]byte("<"), 900_000), 100)
	b.commit(manyGroups, 1)

	admin := kadm.NewClient(b.client())
	var offsets kadm.Offsets
	for p := range int32(100) {
		offsets.Add(kadm.Offset{Topic: largest.Wide, Partition: p, LeaderEpoch: -1, Metadata: strings.Repeat("m", 4000)})
	}
	site.Must(t, admin.CommitAllOffsets(t.Context(), largest.Group, offsets))
	acls := kadm.NewACLs().Allow("User:reader").AllowHosts().Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
	var names []string
	for i := range 2000 {
		names = append(names, fmt.Sprintf("%0200d", i))
	}
	_, err := admin.CreateACLs(t.Context(), acls.Topics(names...))
	site.Must(t, err)
	b.join()
	b.storeTransactions()
	b.storeSchemas()
	return b
}

func (b filled) join() {
	client, large := b.client(), make([]byte, 400_000)
	join := &kmsg.JoinGroupRequest{
		Group: largest.Joined, InstanceID: new("member"), SessionTimeoutMillis: 1_800_000, RebalanceTimeoutMillis: 1_800_000,
		ProtocolType: "other", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: large}},
	}
	joined, err := join.RequestWith(b.t.Context(), client)
	site.Must(b.t, err)
	site.Must(b.t, kerr.ErrorForCode(joined.ErrorCode))
	synced, err := (&kmsg.SyncGroupRequest{
		Group: join.Group, InstanceID: join.InstanceID, MemberID: joined.MemberID, Generation: joined.Generation,
		ProtocolType: joined.ProtocolType, Protocol: joined.Protocol,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: large}},
	}).RequestWith(b.t.Context(), client)
	site.Must(b.t, err)
	site.Must(b.t, kerr.ErrorForCode(synced.ErrorCode))
}

func (b filled) storeTransactions() {
	client := b.client()
	for i := range 100 {
		site.Eventually(b.t, func() error { return b.initProducer(client, fmt.Sprintf("%010000d", i)) }) // The coordinator may still be loading.
	}
}

func (b broker) initProducer(client kmsg.Requestor, id string) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, 60_000
	resp, err := req.RequestWith(b.t.Context(), client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (b filled) storeSchemas() {
	for i := range 8 {
		schema := fmt.Sprintf(`{"type":"record","name":"R","doc":"%s","fields":[{"name":"f%d","type":"int","default":0}]}`,
			strings.Repeat("x", 900_000), i)
		b.register(largest.Subject, fmt.Sprintf(`{"schema":%q}`, schema))
	}
	for i := range largest.Referenced {
		b.register(fmt.Sprint("part", i), largest.Part(i))
	}
	b.create(largest.Validated, 1, "confluent.value.schema.validation=true", "schema.validation.payload=true")
	site.Must(b.t, requestOK(http.MethodPut, b.registry()+"/config/"+largest.Validated+"-value", `{"compatibility":"NONE"}`))
	for i, c := range largest.CostlySchemas() {
		var want error = kerr.InvalidRecord
		if c.Valid {
			want = nil
		}
		b.register(largest.Validated+"-value", c.Registration)
		b.produce(largest.Validated, b.costlyBatch(i), want)
	}
}

// costlyBatch returns a compressed batch with the payload of one of largest.CostlySchemas.
func (b filled) costlyBatch(i int) batch.Batch {
	value := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(largest.FirstCostlyID+i)), largest.CostlySchemas()[i].Payload...)
	builder := batch.NewBuilder(batch.BuilderOptions{Codec: batch.Gzip})
	builder.Add(batch.Record{Value: value})
	built, err := builder.Build()
	site.Must(b.t, err)
	return built
}

func (b filled) register(subject, body string) {
	site.Eventually(b.t, func() error { // The registry may still be starting.
		return requestOK(http.MethodPost, b.registry()+"/subjects/"+subject+"/versions", body)
	})
}

func requestOK(method, url, body string) error {
	status, text, err := site.Request(method, url, body)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("status %d: %.500s", status, text)
	}
	return err
}

func largeValue() []byte {
	value := make([]byte, largeBytes)
	rand.NewChaCha8([32]byte{}).Read(value)
	return value
}

// store creates a topic with copies of one record.
func (b broker) store(topic string, replicas int16, codec kgo.CompressionCodec, value []byte, copies int) {
	b.create(topic, replicas, "max.message.bytes=21000000")
	producer := b.client(kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(int32(len(value)+1000)))
	var records []*kgo.Record
	for range copies {
		records = append(records, &kgo.Record{Topic: topic, Key: []byte(largest.Key), Value: value})
	}
	site.Must(b.t, producer.ProduceSync(b.t.Context(), records...).FirstErr())
}

// commit creates the topic largest.Wide, and groups with offsets in its first partitions.
func (b broker) commit(groups int, partitions int32) {
	client := b.client()
	created, err := kadm.NewClient(client).CreateTopic(b.t.Context(), 100, 1, nil, largest.Wide)
	site.Must(b.t, err)
	topic := kmsg.OffsetCommitRequestTopic{Topic: largest.Wide, TopicID: created.ID}
	for p := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, LeaderEpoch: -1})
	}
	var next atomic.Int64
	_, err = kadm.NewClient(client).FetchOffsets(b.t.Context(), largest.Group) // waits for the coordinator
	site.Must(b.t, err)
	inParallel(64, func() {
		for i := next.Add(1); i <= int64(groups) && !b.t.Failed(); i = next.Add(1) {
			req := &kmsg.OffsetCommitRequest{Group: fmt.Sprint("group-", i), Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
			for range 100 { // A coordinator's partition may still be loading.
				if resp, err := req.RequestWith(b.t.Context(), client.Broker(1)); err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0 {
					req = nil
					break
				}
				time.Sleep(100 * time.Millisecond)
			}
			if req != nil {
				b.t.Errorf("failed to commit for %s", req.Group)
			}
		}
	})
}

// awaitLookup checks that the broker has memory for a large lookup, once the earlier requests have ended.
func (b broker) awaitLookup() {
	finder, want := ask.New(b.client()), largeValue()
	site.Eventually(b.t, func() error {
		record, err := finder.Latest(b.t.Context(), largest.Large, []byte(largest.Key))
		if err == nil && !bytes.Equal(record.Value, want) {
			b.t.Error("the lookup returned another value")
		}
		return err
	})
}
