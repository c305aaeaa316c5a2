package api

import (
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/server"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/txn"
	"github.com/sluicelog/sluice/txn/coordinator"
	"github.com/sluicelog/sluice/txn/marker"
)

// Assemble starts a single-node broker with package assembly. TestMain sets it.
var Assemble func(cfg *config.Resolver, fsys vfs.FS, dir string, logger *slog.Logger) (Assembled, error)

// Assembled is the part of an assembly.Broker that the rig uses.
type Assembled struct {
	Broker              *Broker
	Store               *store.Store
	EnsureInternalTopic func(string) error
	StopCoordinators    func()
	Close               func() error
}

// rigOptions say how a broker under test differs from the usual one.
type rigOptions struct {
	config map[string]string // over: relaxed durability, no auto-creation
	fs     vfs.FS            // default: in memory
	dir    string
	server func(*server.Options)
	peers  marker.Peers // of transactions
	raw    bool         // the file system without faults, so that ranges of files can be sent
	quiet  bool         // connections are made by net.Pipe: no socket is opened (synctest)
}

// rig is a broker assembled in process, as the node does it, on a file system with faults.
type rig struct {
	t      testing.TB
	fs     *vfs.ErrFS
	parts  Assembled
	store  *store.Store
	broker *Broker
	server *server.Server
	config *config.Resolver

	gate chan struct{} // closed: syncs of records go on; nil when they are not held
	stop sync.Once
}

func newRig(t testing.TB, o rigOptions) *rig {
	t.Helper()
	values := map[string]string{
		"sluice.durability": "relaxed", "auto.create.topics.enable": "false",
		"listeners": "PLAINTEXT://127.0.0.1:0", "group.initial.rebalance.delay.ms": "0",
		"node.id": "7",
	}
	for k, v := range o.config {
		values[k] = v
	}
	static, _, err := config.NewStatic(config.Layer{Name: "test", Values: values})
	if err != nil {
		t.Fatal(err)
	}
	if o.fs == nil {
		o.fs, o.dir = vfs.Memory(), "/data"
	}
	r := &rig{t: t, fs: vfs.Inject(o.fs), config: config.NewResolver(static)}
	r.start(o)
	t.Cleanup(r.close)
	return r
}

func (r *rig) start(o rigOptions) {
	r.t.Helper()
	logger := slog.New(slog.DiscardHandler)
	if testing.Verbose() {
		if _, bench := r.t.(*testing.B); !bench {
			logger = slog.New(slog.NewTextHandler(r.t.Output(), nil))
		}
	}
	must := func(err error) {
		r.t.Helper()
		if err != nil {
			r.t.Fatal(err)
		}
	}
	var err error
	fsys := vfs.FS(r.fs)
	if o.raw {
		fsys = o.fs
	}
	r.parts, err = Assemble(r.config, fsys, o.dir, logger)
	must(err)
	b := r.parts.Broker
	r.broker, r.store = b, r.parts.Store
	if o.peers != nil { // the handlers get a coordinator that believes it is in a cluster
		b.Txns = txn.Open(txn.Options{
			Clock: clock.System, Logger: logger, Config: r.config.Broker(), Engine: b.Engine, Controller: b.Controller,
			Groups: b.Groups, IDs: b.PIDs, Workers: 1, Peers: o.peers,
			EnsureTopic: func() error { return r.makeInternal(coordinator.StateTopic) },
		})
		r.t.Cleanup(b.Txns.Close)
	}
	so := server.Options{
		Listeners: []server.Listener{{Name: "PLAINTEXT", Protocol: server.Plaintext, Addr: "127.0.0.1:0"}},
		Handler:   b, Logger: logger, Poison: true,
	}
	if o.server != nil {
		o.server(&so)
	}
	r.server, err = server.New(so)
	must(err)
	if !o.quiet {
		must(r.server.Start())
	}
}

func (r *rig) makeInternal(name string) error { return r.parts.EnsureInternalTopic(name) }

// close stops everything in the node's order; more calls do nothing.
func (r *rig) close() {
	r.stop.Do(func() {
		r.letGo()
		r.parts.StopCoordinators()
		if err := r.server.Close(); err != nil {
			r.t.Error(err)
		}
		if err := r.parts.Close(); err != nil && r.store.Err() == nil {
			r.t.Error(err)
		}
		if n := r.server.InflightBytes(); n != 0 {
			r.t.Errorf("%d bytes of requests were never given back", n)
		}
	})
}

// dial connects a client.
func (r *rig) dial() *client {
	r.t.Helper()
	addr, ok := r.server.Addrs()["PLAINTEXT"]
	if !ok {
		return r.pipe("PLAINTEXT")
	}
	return dialTCP(r.t, addr.String())
}

// pipe connects a client without a socket.
func (r *rig) pipe(listener string) *client {
	r.t.Helper()
	here, there := net.Pipe()
	if err := r.server.ServeConn(listener, there); err != nil {
		r.t.Fatal(err)
	}
	return newClient(r.t, here)
}

// hold keeps the committer from syncing records until letGo.
func (r *rig) hold() {
	gate := make(chan struct{})
	r.gate = gate
	r.fs.Hook(func(op vfs.Op, name string) error {
		records := op == vfs.OpSync && strings.HasSuffix(name, ".log") &&
			!strings.Contains(name, "__cluster_metadata")
		if records || op == vfs.OpSyncFS || op == vfs.OpSync && strings.HasSuffix(name, ".redo") {
			<-gate
		}
		return nil
	})
}

func (r *rig) letGo() {
	if r.gate != nil {
		close(r.gate)
		r.gate = nil
	}
}

// create makes a topic; settings are name, value, name, value.
func (r *rig) create(name string, partitions int32, settings ...string) *Topic {
	r.t.Helper()
	nt := meta.NewTopic{Name: name, Partitions: partitions, Replication: 1}
	for i := 0; i < len(settings); i += 2 {
		nt.Config = append(nt.Config, meta.ConfigValue{Name: settings[i], Value: &settings[i+1]})
	}
	res, err := quorum.Call[meta.CreateTopicsResult](r.broker.Controller,
		meta.CreateTopics{Topics: []meta.NewTopic{nt}})
	if err == nil {
		err = res.Topics[0].Err
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return r.topic(name)
}

func (r *rig) delete(name string) {
	r.t.Helper()
	if _, err := r.broker.Controller.Do(meta.DeleteTopics{Topics: []meta.TopicRef{{Name: name}}}); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) topic(name string) *Topic {
	r.t.Helper()
	t := r.broker.Topics()[name]
	if t == nil {
		r.t.Fatalf("topic %s is not there", name)
	}
	return t
}

// fill appends batches of one record each of the given size and waits until they are visible.
func (r *rig) fill(t *Topic, partition int32, batches, size int) {
	r.t.Helper()
	p := t.Partitions[partition]
	for range batches {
		b := recordsOf(batch.BuilderOptions{}, size)
		if _, err := p.Append(b, engine.AppendOptions{NowMs: r.broker.nowMs()}); err != nil {
			r.t.Fatal(err)
		}
	}
	done := make(chan error, 1)
	p.WhenCommitted(p.LogEnd(), func(err error) { done <- err })
	if err := <-done; err != nil {
		r.t.Fatal(err)
	}
}

// recordsOf builds a batch with a record of each size, stamped now.
func recordsOf(o batch.BuilderOptions, sizes ...int) batch.Batch {
	bld := batch.NewBuilder(o)
	for i, n := range sizes {
		bld.Add(batch.Record{
			Timestamp: time.Now().UnixMilli(), Key: fmt.Appendf(nil, "k%d", i), Value: make([]byte, n),
		})
	}
	b, err := bld.Build()
	if err != nil {
		panic(err)
	}
	return b
}

// produceRequest is a request with one batch for each partition named.
func produceRequest(t *Topic, acks int16, b batch.Batch, partitions ...int32) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = acks, 10_000
	rt := kmsg.NewProduceRequestTopic()
	if t != nil {
		rt.Topic, rt.TopicID = t.Name, t.ID
	}
	for _, n := range partitions {
		rp := kmsg.NewProduceRequestTopicPartition()
		rp.Partition, rp.Records = n, b.Clone()
		rt.Partitions = append(rt.Partitions, rp)
	}
	req.Topics = append(req.Topics, rt)
	return req
}

// produceOne sends one batch to partition 0 and gives its part of the answer.
func (c *client) produceOne(t *Topic, acks int16, b batch.Batch, version int16) kmsg.ProduceResponseTopicPartition {
	c.t.Helper()
	resp := ask[*kmsg.ProduceResponse](c, produceRequest(t, acks, b, 0), version)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		c.t.Fatalf("produce answered %+v", resp)
	}
	return resp.Topics[0].Partitions[0]
}
