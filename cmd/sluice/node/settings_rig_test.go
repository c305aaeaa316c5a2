package node

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/assembly"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/server"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// settingsRig runs assembled brokers in a synctest bubble, with topic "t" open and led by broker 1.
type settingsRig struct {
	t       *testing.T
	net     *memoryNet
	disk    vfs.FS // of broker 1
	brokers []*assembly.Broker
	stops   []func()
	client  *kgo.Client // connected to broker 1
	id      kafkaproto.PartitionID
	// baseline is a measurement taken before the setting changed.
	baseline      int64
	cleanerPasses atomic.Int32
}

// Write receives the brokers' log lines.
func (r *settingsRig) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "cleaned log") {
		r.cleanerPasses.Add(1)
	}
	return len(line), nil
}

func newSettingsRig(t *testing.T, c *settingCheck) *settingsRig {
	return newSettingsRigOn(t, c, vfs.Memory())
}

func newSettingsRigOn(t *testing.T, c *settingCheck, disk vfs.FS) *settingsRig {
	r := &settingsRig{t: t, net: newMemoryNet(t), disk: disk}
	for i := range max(c.brokers, 1) {
		r.open(kafkaproto.NodeID(i+1), c)
	}
	for _, b := range r.brokers {
		<-b.Controller.Enrolled()
		r.must(b.Start())
	}
	s, err := server.New(server.Options{
		Listeners: []server.Listener{{Name: "PLAINTEXT", Protocol: server.Plaintext}},
		Handler:   r.brokers[0].API, Logger: slog.New(slog.DiscardHandler),
	})
	r.must(err)
	t.Cleanup(func() { r.must(s.Close()) })
	r.client, err = kgo.NewClient(kgo.DisableClientMetrics(), kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
		here, there := net.Pipe()
		return here, s.ServeConn("PLAINTEXT", there)
	}))
	r.must(err)
	t.Cleanup(r.client.Close)

	r.create("t", c.topic, []kafkaproto.NodeID{1, 2, 3}[:max(c.replicas, 1)]...)
	r.id.Topic = r.image().Topic("t").ID
	time.Sleep(time.Second)
	r.write(keyed("first", 1))
	r.must(r.log().Flush())
	return r
}

func (r *settingsRig) open(id kafkaproto.NodeID, c *settingCheck) {
	values := map[string]string{
		"node.id": fmt.Sprint(id), "log.retention.check.interval.ms": "1000", "sluice.balancer.enable": "false",
	}
	maps.Copy(values, c.static)
	static, _, err := config.NewStatic(config.Layer{Name: "test", Values: values})
	r.must(err)
	o := assembly.Options{
		Config: config.NewResolver(static), FS: r.disk, Dir: "/data", Clock: clock.System, Logger: slog.New(slog.NewTextHandler(r, nil)),
		Advertise: func(*server.Conn) (string, int32) { return "127.0.0.1", 9092 }, // never dialed: see the Dialer
	}
	if id > 1 {
		o.FS = vfs.Memory()
	}
	if c.brokers > 1 {
		o.Cluster = r.net.cluster(id, c.brokers)
	}
	b := assembly.New(o)
	stop := sync.OnceFunc(func() { r.must(b.Close()) })
	r.t.Cleanup(stop)
	r.brokers, r.stops = append(r.brokers, b), append(r.stops, stop)
	r.must(b.Recover())
	r.must(b.OpenMetadata())
}

func (r *settingsRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *settingsRig) image() *meta.Image { return r.brokers[0].Controller.Image() }
func (r *settingsRig) log() *store.Log    { return r.brokers[0].Engine.ByID(r.id).Log() }

func (r *settingsRig) create(name string, settings map[string]string, replicas ...kafkaproto.NodeID) {
	topic := meta.NewTopic{Name: name, Partitions: -1, Replication: -1, Assignment: []meta.Assignment{{Replicas: replicas}}}
	for k, v := range settings {
		topic.Config = append(topic.Config, meta.ConfigValue{Name: k, Value: &v})
	}
	res, err := quorum.Call[meta.CreateTopicsResult](r.brokers[0].Controller, meta.CreateTopics{Topics: []meta.NewTopic{topic}})
	r.must(err)
	r.must(res.Topics[0].Err)
}

// keyed is a record of the current time with a compressible value of about the given size.
func keyed(key string, size int) batch.Record {
	rng := rand.New(rand.NewPCG(1, 1))
	rec := batch.Record{Timestamp: time.Now().UnixMilli(), Key: []byte(key)}
	for len(rec.Value) < size {
		rec.Value = fmt.Appendf(rec.Value, "item %d, ", rng.IntN(300))
	}
	return rec
}

func (r *settingsRig) build(o batch.BuilderOptions, records ...batch.Record) batch.Batch {
	builder := batch.NewBuilder(o)
	for _, rec := range records {
		builder.Add(rec)
	}
	b, err := builder.Build()
	r.must(err)
	return b
}

// produce sends a batch with acks=all and returns the partition's error.
func (r *settingsRig) produce(b batch.Batch) error {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 10_000
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: "t", TopicID: r.id.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b}},
	}}
	resp, err := req.RequestWith(r.t.Context(), r.client.SeedBrokers()[0])
	r.must(err)
	synctest.Wait()
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (r *settingsRig) write(records ...batch.Record) {
	r.t.Helper()
	r.must(r.produce(r.build(batch.BuilderOptions{}, records...)))
}

// stored returns the batch that a consumer receives at an offset.
func (r *settingsRig) stored(off kafkaproto.Offset) batch.Batch {
	got, err := r.log().Read(off, 1, r.log().EndOffset(), true)
	r.must(err)
	defer got.Release()
	b := make(batch.Batch, got.Len)
	_, err = got.File.ReadAt(b, got.Pos)
	r.must(err)
	return b
}

func (r *settingsRig) hasFile(dir, part string) bool {
	entries, err := r.disk.ReadDir(dir)
	r.must(err)
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return strings.Contains(e.Name(), part) })
}
