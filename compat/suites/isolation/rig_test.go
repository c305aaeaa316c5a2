package isolation

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// start starts brokers in the racks r1, r2 and so on.
func start(t *testing.T, brokers int) *site.Site {
	s := site.New(t, brokers, cluster.Options{Registry: true, Overrides: []string{
		"sluice.balancer.enable=false", "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
		"group.initial.rebalance.delay.ms=0", "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
	}})
	for i, b := range s.Brokers {
		b.Override(fmt.Sprint("broker.rack=r", i+1))
	}

	s.Start()
	return s
}

// create creates a topic with a partition for each list of replicas, and waits until the first of each list leads.
func create(s *site.Site, topic string, assignments ...[]int32) {
	spec := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
	for i, replicas := range assignments {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas}
		spec.ReplicaAssignment = append(spec.ReplicaAssignment, assignment)
	}

	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, spec)
	_, err := req.RequestWith(s.T.Context(), s.Connect())
	s.Must(err)

	s.Healthy()
	for i, replicas := range assignments {
		s.Sluice(fmt.Sprintf("partition leader %s/%d %d", topic, i, replicas[0]))
	}
}

// application is a client with default settings.
type application struct {
	*kgo.Client
	requests, dials, received atomic.Int64
	source                    atomic.Int32 // the broker of the last batch

	mu      sync.Mutex
	seen    map[string]bool
	longest time.Duration
}

func (a *application) OnBrokerWrite(kgo.BrokerMetadata, int16, int, time.Duration, time.Duration, error) {
	a.requests.Add(1)
}

func (a *application) OnBrokerConnect(kgo.BrokerMetadata, time.Duration, net.Conn, error) {
	a.dials.Add(1)
}

func (a *application) OnFetchBatchRead(from kgo.BrokerMetadata, _ string, _ int32, _ kgo.FetchBatchMetrics) {
	a.source.Store(from.NodeID)
}

func connect(s *site.Site, opts ...kgo.Opt) *application {
	a := &application{seen: map[string]bool{}}
	client, err := process.NewClient(append(opts, kgo.SeedBrokers(s.Seeds()...), kgo.WithHooks(a))...)
	s.Must(err)

	a.Client = client
	s.T.Cleanup(a.Close)
	return a
}

// consume reads a topic until the test ends.
func consume(s *site.Site, topic string, opts ...kgo.Opt) *application {
	a := connect(s, append(opts, kgo.ConsumeTopics(topic))...)

	var running sync.WaitGroup
	s.T.Cleanup(running.Wait)
	running.Go(func() {
		for ctx := s.T.Context(); ctx.Err() == nil; {
			a.PollFetches(ctx).EachRecord(a.receive)
		}
	})
	return a
}

func (a *application) receive(r *kgo.Record) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if !a.seen[string(r.Value)] {
		a.seen[string(r.Value)] = true
		a.longest = max(a.longest, time.Since(r.Timestamp))
		a.received.Add(1)
	}
}

// restartCount returns the records and their longest delay since the last call.
func (a *application) restartCount() (records int64, longest time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()

	longest = a.longest
	a.longest = 0
	return a.received.Swap(0), longest
}

// write sends five records a second to the partitions of topic t in turn, and returns their number once all are acknowledged.
func (a *application) write(s *site.Site, partitions int32, d time.Duration) (sent int64) {
	for end := time.Now().Add(d); time.Now().Before(end); sent++ {
		value := strconv.AppendInt(nil, time.Now().UnixNano(), 10)
		record := &kgo.Record{Topic: "t", Partition: int32(sent) % partitions, Key: []byte("k"), Value: value}
		a.Produce(s.T.Context(), record, func(_ *kgo.Record, err error) {
			if err != nil {
				s.T.Errorf("a send failed: %v", err)
			}
		})
		time.Sleep(200 * time.Millisecond)
	}

	s.Poll("acknowledgements", func() bool { return a.BufferedProduceRecords() == 0 })
	return sent
}

func producer(s *site.Site) *application {
	return connect(s, kgo.RecordPartitioner(kgo.ManualPartitioner()))
}

// wire is one connection, without a client's retries.
type wire struct{ net.Conn }

func dial(s *site.Site, broker int) wire {
	conn, err := process.DialContext(s.T.Context(), "tcp", s.Brokers[broker-1].Address())
	s.Must(err)
	s.T.Cleanup(func() { _ = conn.Close() })
	return wire{conn}
}

func (w wire) request(req kmsg.Request) (kmsg.Response, error) {
	if _, err := w.Write(new(kmsg.RequestFormatter).AppendRequest(nil, req, 0)); err != nil {
		return nil, err
	}

	var size int32
	if err := binary.Read(w, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(w, frame); err != nil {
		return nil, err
	}

	header := 4
	if req.IsFlexible() && req.Key() != int16(kmsg.ApiVersions) {
		header++
	}
	resp := req.ResponseKind()
	return resp, resp.ReadFrom(frame[header:])
}

func (w wire) must(s *site.Site, req kmsg.Request) kmsg.Response {
	s.T.Helper()
	resp, err := w.request(req)
	s.Must(err)
	return resp
}

// metadata asks for some topics, or else for all.
func metadata(version int16, topics ...string) *kmsg.MetadataRequest {
	req := &kmsg.MetadataRequest{Version: version}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	return req
}

// leaders returns the leaders of a topic's partitions as text.
func leaders(resp kmsg.Response, topic string) string {
	var all []int32
	for _, t := range resp.(*kmsg.MetadataResponse).Topics {
		for _, p := range t.Partitions {
			if *t.Topic == topic {
				all = append(all, p.Leader)
			}
		}
	}
	return fmt.Sprint(all)
}

// fetch reads partition 0 of a topic.
func (w wire) fetch(s *site.Site, topic string, offset int64) kmsg.FetchResponseTopicPartition {
	s.T.Helper()
	return w.must(s, fetchRequest(topic, offset)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
}

func fetchRequest(topic string, offset int64) *kmsg.FetchRequest {
	part := kmsg.NewFetchRequestTopicPartition()
	part.FetchOffset = offset
	part.PartitionMaxBytes = 1 << 20

	return &kmsg.FetchRequest{
		Version: 11, ReplicaID: -1, SessionEpoch: -1, MinBytes: 1, MaxBytes: 1 << 20, MaxWaitMillis: 500,
		Topics: []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}},
	}
}
