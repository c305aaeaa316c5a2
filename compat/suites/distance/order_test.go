//go:build synctests

package distance

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestPipelinesKeepTheirOrder sends each random script twice: in one piece, and one request at a time. The responses and the
// final state must be equal. The distance makes commits, markers and the controller slow, so requests wait in the broker.
func TestPipelinesKeepTheirOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithCoordinatorsOnBroker1(t)
		run := tier.Of(t, 24, 1)

		var wg sync.WaitGroup
		for i := range run.Amount {
			wg.Go(func() { compareRuns(s, run.Seed+i) })
			time.Sleep(100 * time.Millisecond)
		}
		wg.Wait()
	})
}

func TestIndependentRequestsOverlap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := &meter{Site: startWithCoordinatorsOnBroker1(t), roundTrip: scriptRoundTrip}
		c := dialBroker1(m.Site)

		var writes, additions, transactional, ends, searches []kmsg.Request
		for i := range 6 {
			s, err := c.prepare(fmt.Sprint("s", i), 0)
			m.Must(err)
			writes = append(writes, s.produce(), s.metadata(), s.commitOffset(s.plain), s.produce())
			additions = append(additions, s.produce(), s.addPartition())
			transactional = append(transactional, s.produceInTransaction(), s.produceInTransaction())
			ends = append(ends, listOffset(s.plain, latest), fetchOffsets(s.plain), listOffset(s.plain, latest))
			searches = append(searches, listOffset(s.plain, time.Now().Add(time.Hour).UnixMilli()))
		}

		send := func(requests []kmsg.Request) func() error {
			return func() error { return c.mustSucceed(requests...) }
		}
		m.within(2, "writes, Metadata and offset commits", send(writes))
		m.within(2, "writes and additions to several transactions", send(additions))
		m.within(2, "transactional writes", send(transactional))
		m.within(1, "ends and committed offsets", send(ends))
		m.within(1, "searches of several topics", send(searches))
	})
}

// The response to a Produce or a heartbeat leaves with that of an earlier Fetch, also if reads wait between them.
func TestReadsBehindAFetchAddNoRoundTrip(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := &meter{Site: startWithCoordinatorsOnBroker1(t), roundTrip: scriptRoundTrip}
		c := dialBroker1(m.Site)
		s, err := c.prepare("s", 0)
		m.Must(err)

		const wait = 500 * time.Millisecond
		fetch := &kmsg.FetchRequest{
			Version: 4, ReplicaID: -1, MaxWaitMillis: int32(wait.Milliseconds()), MinBytes: 1, MaxBytes: 1000,
			Topics: []kmsg.FetchRequestTopic{{Topic: s.txn, Partitions: []kmsg.FetchRequestTopicPartition{{}}}},
		}
		heartbeat := &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: s.plain, MemberID: "member", RebalanceTimeoutMillis: timeoutMs,
			SubscribedTopicNames: []string{s.plain}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}

		m.withinAnd(0, wait, "a write and a heartbeat behind reads", func() error {
			return c.mustSucceed(fetch, listOffset(s.plain, latest), s.metadata(), fetch, listOffset(s.txn, latest), s.produce(), heartbeat)
		})
	})
}

// librdkafka sends one partition in each request, so it has far more of them in flight than other clients.
func TestManyWritesShareRoundTrips(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := &meter{Site: startWithCoordinatorsOnBroker1(t), roundTrip: scriptRoundTrip}
		c := dialBroker1(m.Site)
		s, err := c.prepare("s", 0)
		m.Must(err)

		var writes []kmsg.Request
		for range 1000 {
			writes = append(writes, s.produce())
		}

		// Raft's window holds the first 64 appends, and the others share the next messages.
		m.within(3, "1,000 writes", func() error { return c.mustSucceed(writes...) })
	})
}

const scriptRoundTrip = 30 * time.Millisecond

func startWithCoordinatorsOnBroker1(t *testing.T, settings ...string) *site.Site {
	bubble.SetDistances(bubble.Distances{Brokers: scriptRoundTrip})
	settings = append(settings, "sluice.balancer.enable=false", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")
	s := site.Start(t, 3, settings...)
	s.Healthy()

	c := dialBroker1(s)
	for kind, topic := range []string{"__consumer_offsets", "__transaction_state"} {
		s.Eventually(func() error {
			return c.mustSucceed(&kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "x", CoordinatorType: int8(kind)})
		})
		s.Healthy()
		s.Sluice("partition leader " + topic + "/0 1")
	}
	s.Healthy()
	return s
}

func compareRuns(s *site.Site, seed uint64) {
	want, err := dialBroker1(s).run(fmt.Sprint("serial", seed), seed, 1)
	if err != nil {
		s.T.Errorf("seed %d, one at a time: %v", seed, err)
		return
	}
	got, err := dialBroker1(s).run(fmt.Sprint("pipelined", seed), seed, scriptLength)
	if err != nil {
		s.T.Errorf("seed %d, pipelined: %v", seed, err)
		return
	}

	for i := range want {
		if got[i] != want[i] {
			s.T.Errorf("seed %d: after\n%s\npipelined:     %s\none at a time: %s", seed, strings.Join(want[:i], "\n"), got[i], want[i])
			return
		}
	}
}

// wire is a connection without a client library, which would spread the requests over several.
type wire struct{ net.Conn }

func dialBroker1(s *site.Site) wire {
	c, err := process.Dial(s.Brokers[0].Address())
	s.Must(err)
	s.T.Cleanup(func() { _ = c.Close() })
	return wire{c}
}

// run sends a script with depth requests in flight, and returns the results and the final state.
func (c wire) run(name string, seed uint64, depth int) ([]string, error) {
	s, err := c.prepare(name, seed)
	if err != nil {
		return nil, err
	}

	var responses []kmsg.Response
	for range scriptLength / depth {
		some, err := c.exchange(s.draw(depth)...)
		if err != nil {
			return nil, err
		}
		responses = append(responses, some...)
	}

	time.Sleep(10 * scriptRoundTrip) // Markers follow the response to EndTxn.
	final, err := c.exchange(s.finalState()...)

	var results []string
	for _, resp := range append(responses, final...) {
		results = append(results, strings.ReplaceAll(resultOf(resp), name, "NAME"))
	}
	return results, err
}

// prepare creates the topics and the producer of a script.
func (c wire) prepare(name string, seed uint64) (*script, error) {
	s := newScript(name, seed)
	if err := c.mustSucceed(createTopic(s.plain, 1, 2, 3), createTopic(s.txn, 1, 2, 3)); err != nil {
		return nil, err
	}

	time.Sleep(firstElection + 6*scriptRoundTrip)
	responses, err := c.exchange(s.initProducer())
	if err != nil {
		return nil, err
	}
	resp := responses[0].(*kmsg.InitProducerIDResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}

	s.producer = resp.ProducerID
	s.epoch = resp.ProducerEpoch
	return s, c.mustSucceed(s.produce(), listOffset(s.txn, latest))
}

// exchange writes requests in one piece, and reads their responses.
func (c wire) exchange(requests ...kmsg.Request) (responses []kmsg.Response, _ error) {
	var raw []byte
	for _, req := range requests {
		raw = append(raw, kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)...)
	}
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return nil, err
	}
	if _, err := c.Write(raw); err != nil {
		return nil, err
	}

	for _, req := range requests {
		var header struct{ Size, Correlation int32 }
		if err := binary.Read(c, binary.BigEndian, &header); err != nil {
			return nil, err
		}
		body := make([]byte, header.Size-4)
		if _, err := io.ReadFull(c, body); err != nil {
			return nil, err
		}
		if req.IsFlexible() {
			body = body[1:]
		}

		resp := req.ResponseKind()
		if err := resp.ReadFrom(body); err != nil {
			return nil, err
		}
		responses = append(responses, resp)
	}
	return responses, nil
}

var (
	failure = regexp.MustCompile(`"ErrorCode":[^0]`)
	// incidental matches the fields that differ between two scripts, or depend on the progress of markers.
	incidental = regexp.MustCompile(`"(ProducerID|StartTimestamp)":\d+|Prepare|Complete`)
)

func (c wire) mustSucceed(requests ...kmsg.Request) error {
	responses, err := c.exchange(requests...)
	for _, resp := range responses {
		if result := resultOf(resp); failure.MatchString(result) {
			return fmt.Errorf("request failed: %s", result)
		}
	}
	return err
}

func resultOf(resp kmsg.Response) string {
	switch resp := resp.(type) {
	case *kmsg.MetadataResponse:
		return fmt.Sprintf("Metadata: %d partitions", len(resp.Topics[0].Partitions))
	case *kmsg.DescribeTransactionsResponse:
		if s := &resp.TransactionStates[0]; s.State != "Ongoing" {
			s.Topics = nil // They leave the list as they get their markers.
		}
	}

	text, err := json.Marshal(resp)
	if err != nil {
		panic(err)
	}
	return kmsg.NameForKey(resp.Key()) + incidental.ReplaceAllString(string(text), "")
}
