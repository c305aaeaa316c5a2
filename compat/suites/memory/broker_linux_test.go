package memory

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

const patience = 2 * time.Minute

// broker is a broker process with a memory limit.
type broker struct {
	*cluster.Broker
	t        *testing.T
	limitMiB int
}

// capped runs a broker with 4 GB of address space and a minute of CPU time.
func capped(limitMiB int, dir string) cluster.Options {
	return cluster.Options{
		Dir: dir, Within: []string{"sh", "-c", `ulimit -v 4000000 && ulimit -t 60 && exec "$@"`, "sh"},
		Overrides: []string{fmt.Sprint("sluice.memory.limit.bytes=", limitMiB<<20), "log.cleaner.backoff.ms=50"},
	}
}

func start(t *testing.T, limitMiB int, dir string) broker {
	return broker{cluster.Start(t, capped(limitMiB, dir)), t, limitMiB}
}

// startWithHTTP is start with an HTTP listener, whose address it returns.
func startWithHTTP(t *testing.T, limitMiB int, overrides ...string) (broker, string) {
	o, address := capped(limitMiB, ""), cluster.FreeAddress(t)
	o.Within = []string{"sh", "-c", `ulimit -v 4000000 && ulimit -t 300 && exec "$@"`, "sh"}
	o.Overrides = append(append(o.Overrides, "sluice.http.listeners="+address, "offsets.topic.num.partitions=4"), overrides...)
	return broker{cluster.Start(t, o), t, limitMiB}, address
}

// checkPeak fails the test if the process has died or ever exceeded its limit.
func (b broker) checkPeak() {
	b.t.Helper()
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", b.PID()))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib int
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		b.t.Fatal("the broker is not running")
	}
	b.t.Logf("peak resident size: %d of %d MiB", kib>>10, b.limitMiB)
	if kib>>10 > b.limitMiB {
		b.t.Error("the broker exceeded its memory limit")
	}
}

func (b broker) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(b.Address()), kgo.RequestTimeoutOverhead(patience),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.MaxVersions(ask.Versions()))...)
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(cl.Close)
	return cl
}

func (b broker) create(topic string, replicas int16, settings ...string) {
	b.t.Helper()
	configs := map[string]*string{"retention.ms": new("-1")}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		configs[name] = &value
	}
	if _, err := kadm.NewClient(b.client()).CreateTopic(b.t.Context(), 1, replicas, configs, topic); err != nil {
		b.t.Fatal(err)
	}
}

func encode(req kmsg.Request) []byte { return new(kmsg.RequestFormatter).AppendRequest(nil, req, 1) }

// exchange sends a frame on a new connection. It returns the response after the correlation id.
func (b broker) exchange(frame []byte) ([]byte, error) {
	conn, err := net.Dial("tcp", b.Address())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))
	if _, err := conn.Write(frame); err != nil {
		return nil, err
	}
	var head [8]byte
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return nil, err
	}
	body := make([]byte, binary.BigEndian.Uint32(head[:])-4)
	_, err = io.ReadFull(conn, body)
	return body, err
}

// request sends a request of a version that is not flexible.
func (b broker) request(req kmsg.Request, resp kmsg.Response) error {
	body, err := b.exchange(encode(req))
	if err != nil {
		return err
	}
	resp.SetVersion(req.GetVersion())
	return resp.ReadFrom(body)
}

func produceRequest(topic string, records batch.Batch) kmsg.Request {
	return &kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
	}}
}

func (b broker) produce(topic string, records batch.Batch, want error) {
	b.t.Helper()
	var resp kmsg.ProduceResponse
	err := b.request(produceRequest(topic, records), &resp)
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}
	if !errors.Is(err, want) {
		b.t.Errorf("produce to %s: got %v, want %v", topic, err, want)
	}
}

// firstBatch fetches the first batch of a topic without decoding it.
func (b broker) firstBatch(topic string) batch.Batch {
	b.t.Helper()
	var resp kmsg.FetchResponse
	err := b.request(&kmsg.FetchRequest{
		Version: 11, ReplicaID: -1, SessionEpoch: -1, MinBytes: 1, MaxBytes: 1, MaxWaitMillis: 60_000,
		Topics: []kmsg.FetchRequestTopic{
			{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{{CurrentLeaderEpoch: -1, PartitionMaxBytes: 1}}},
		},
	}, &resp)
	if err != nil {
		b.t.Fatal(err)
	}
	p := resp.Topics[0].Partitions[0]
	first, err := batch.First(p.RecordBatches)
	if err != nil {
		b.t.Fatalf("fetch from %s: error code %d: %v", topic, p.ErrorCode, err)
	}
	return first
}

// searchByTime checks that ListOffsets finds offset 0 for an early timestamp.
func (b broker) searchByTime(topic string) {
	var resp kmsg.ListOffsetsResponse
	err := b.request(&kmsg.ListOffsetsRequest{Version: 2, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: 1}}},
	}}, &resp)
	if err != nil || resp.Topics[0].Partitions[0].Offset != 0 {
		b.t.Errorf("ListOffsets of %s: %+v, %v", topic, resp, err)
	}
}

func inParallel(n int, fn func()) {
	var wg sync.WaitGroup
	for range n {
		wg.Go(fn)
	}
	wg.Wait()
}
