package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/transport"
)

// fabric joins the engines of a test: each has a line to each other one, which keeps the order.
type fabric struct {
	delay   atomic.Int64 // of each message
	t       *testing.T
	brokers []*testBroker
	mu      sync.Mutex
	cut     map[[2]kafkaproto.NodeID]bool
	alone   map[kafkaproto.NodeID]bool // isolated
	lines   map[[2]kafkaproto.NodeID]chan transport.Message
	wg      sync.WaitGroup
	// opened is closed when the latest call of open has returned. Messages wait for it.
	opened atomic.Pointer[chan struct{}]
	// drops has messages lost; nil: none. With mu held.
	drops func(to kafkaproto.NodeID, m *transport.Message) bool
}

type testBroker struct {
	f       *fabric
	node    kafkaproto.NodeID
	fs      vfs.FS
	store   *store.Store
	engine  *Engine
	reserve int64  // from the next start on
	walDir  string // likewise
	logs    logLines
	placed  [][]Replica
	sent    atomic.Int64
	streams atomic.Int64
	// hung makes the streams that others open to this broker deliver nothing.
	hung atomic.Bool
	// stranded counts the calls of OnStranded.
	stranded atomic.Int64
	// receiver is engine as the other brokers see it. They may still be sending while the test restarts this one.
	receiver atomic.Pointer[Engine]
}

func (b *testBroker) Send(to kafkaproto.NodeID, m transport.Message) {
	b.sent.Add(1)
	b.f.mu.Lock()
	defer b.f.mu.Unlock()
	line := b.f.lines[[2]kafkaproto.NodeID{b.node, to}]
	if line == nil || b.f.cut[[2]kafkaproto.NodeID{b.node, to}] || b.f.drops != nil && b.f.drops(to, &m) {
		return
	}
	select {
	case line <- m:
	default: // full
	}
}

// OpenStream asks the other engine itself.
func (b *testBroker) OpenStream(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) (io.ReadCloser, error) {
	b.f.mu.Lock()
	cut := b.f.cut[[2]kafkaproto.NodeID{b.node, to}]
	b.f.mu.Unlock()
	if cut || method != StreamSnapshot {
		return nil, errors.New("not reachable")
	}
	if b.streams.Add(1); b.f.brokers[to-1].hung.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return b.f.brokers[to-1].receiver.Load().Stream(ctx, b.node, body)
}

// newFabric starts n brokers, 1 to n.
func newFabric(t *testing.T, n int) *fabric {
	f := &fabric{t: t, cut: map[[2]kafkaproto.NodeID]bool{}, alone: map[kafkaproto.NodeID]bool{}, lines: map[[2]kafkaproto.NodeID]chan transport.Message{}}
	for i := range n {
		f.brokers = append(f.brokers, &testBroker{f: f, node: kafkaproto.NodeID(i + 1), fs: vfs.Inject(vfs.Memory())})
	}
	for _, b := range f.brokers {
		b.start()
	}
	for _, a := range f.brokers {
		for _, b := range f.brokers {
			if a != b {
				f.line(a, b)
			}
		}
	}
	return f
}

func (f *fabric) line(from, to *testBroker) {
	c := make(chan transport.Message, 1000)
	f.lines[[2]kafkaproto.NodeID{from.node, to.node}] = c
	f.wg.Go(func() {
		for m := range c {
			time.Sleep(time.Duration(f.delay.Load()))
			if opened := f.opened.Load(); opened != nil {
				<-*opened
			}
			if m.Payload != nil {
				parts, release, err := m.Payload.Load()
				if err != nil {
					continue
				}
				m.Payload = transport.Bytes(bytes.Join(parts, nil))
				release()
			}
			to.receiver.Load().Raft(from.node, []transport.Message{m})
		}
	})
}

func (b *testBroker) start() {
	var err error
	b.store, err = store.Open(store.Options{FS: b.fs, Dir: "/data", Logger: slog.New(slog.DiscardHandler), BootID: "boot", Reserve: b.reserve,
		WALDir:  b.walDir,
		Cleaner: store.CleanerOptions{Enabled: true}, Journal: journal.Options{ExtendBytes: 16 << 10}, MayEvict: func() bool { return true }})
	if err != nil {
		b.f.t.Fatal(err)
	}
	b.engine = New(Options{Store: b.store, Clock: clock.System, Logger: b.logs.logger(), Self: b.node, Transport: b, Files: b, LagMax: 10 * time.Second,
		LazyCommit: true,
		OnStranded: func() { b.stranded.Add(1) },
		OnPlaced: func(_ *Partition, on []Replica) {
			b.f.mu.Lock()
			defer b.f.mu.Unlock()
			b.placed = append(b.placed, on)
		}})
	b.receiver.Store(b.engine)
}

func (f *fabric) close() {
	for _, b := range f.brokers {
		b.engine.Close()
	}
	f.mu.Lock()
	for k, c := range f.lines {
		close(c)
		delete(f.lines, k)
	}
	f.mu.Unlock()
	f.wg.Wait()
	for _, b := range f.brokers {
		if err := b.store.Close(); err != nil {
			f.t.Error(err)
		}
	}
}

// allUp tells all brokers that all live.
func (f *fabric) allUp() {
	for _, b := range f.brokers {
		for _, other := range f.brokers {
			b.engine.BrokerUp(other.node)
		}
	}
}

// isolate cuts a broker off from all others, or joins it again with those that are not cut off themselves.
func (f *fabric) isolate(node kafkaproto.NodeID, off bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.alone[node] = off
	for k := range f.lines {
		if k[0] == node || k[1] == node {
			f.cut[k] = f.alone[k[0]] || f.alone[k[1]]
		}
	}
}

func on(nodes ...kafkaproto.NodeID) []Replica {
	var rs []Replica
	for _, n := range nodes {
		rs = append(rs, Replica{ID: uint64(n) * 10, Node: n})
	}
	return rs
}

// open gives the partition to the brokers that are to have a replica. It holds back all messages meanwhile: an engine
// drops those for a partition that it has not opened, so the scheduler would decide whether a replica lags until the
// first heartbeat.
func (f *fabric) open(s Spec) {
	f.t.Helper()
	opened := make(chan struct{})
	f.opened.Store(&opened)
	defer close(opened)
	s.ID, s.TP, s.Config.Strict, s.Config.Delete = partitionID(1), partitionName(1), true, true
	for _, r := range s.Replicas {
		if err := f.brokers[r.Node-1].engine.Open(s); err != nil {
			f.t.Fatal(err)
		}
	}
}

// leader waits until one broker, not being in except, leads and is ready.
func (f *fabric) leader(except ...kafkaproto.NodeID) *Partition {
	f.t.Helper()
	for range 200 {
		synctest.Wait()
		for _, b := range f.brokers {
			p := b.engine.ByID(partitionID(1))
			if p != nil && p.Leadership().Ready && !slices.Contains(except, b.node) {
				return p
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	f.t.Fatal("nobody leads")
	return nil
}

func (f *fabric) at(n kafkaproto.NodeID) *Partition {
	return f.brokers[n-1].engine.ByID(partitionID(1))
}

// appendOne appends a record and gives the channel on which its fate is told.
func appendOne(t *testing.T, p *Partition, value string) (AppendResult, chan error) {
	t.Helper()
	a, err := p.Append(oneRecord(value), AppendOptions{NowMs: testNow})
	if err != nil {
		t.Fatal(err)
	}
	fate := make(chan error, 1)
	p.WhenCommitted(a.End, func(err error) { fate <- err })
	return a, fate
}

func mustCommit(t *testing.T, p *Partition, value string) {
	t.Helper()
	if _, fate := appendOne(t, p, value); <-fate != nil {
		t.Fatal("not committed")
	}
}

func (f *fabric) segments(n kafkaproto.NodeID) string {
	f.t.Helper()
	var all []byte
	dir := f.at(n).log.Dir()
	names, err := f.brokers[n-1].fs.ReadDir(dir)
	if err != nil {
		f.t.Fatal(err)
	}
	for _, e := range names {
		if path.Ext(e.Name()) != ".log" {
			continue
		}
		b, err := vfs.ReadFile(f.brokers[n-1].fs, path.Join(dir, e.Name()), 1<<26)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			f.t.Fatal(err)
		}
		all = append(all, b...)
	}
	return string(all)
}

// same waits until all have the same bytes and show all of them.
func (f *fabric) same(nodes ...kafkaproto.NodeID) {
	f.t.Helper()
	var last string
	for range 100 {
		synctest.Wait()
		last = ""
		want := f.segments(nodes[0])
		for _, n := range nodes {
			if p := f.at(n); f.segments(n) != want || p.HighWatermark() != f.at(nodes[0]).LogEnd() {
				last += fmt.Sprintf("%d: %+v, %d bytes, end %d, high watermark %d\n", n, p.Leadership(), len(f.segments(n)), p.LogEnd(), p.HighWatermark())
			}
		}
		if last == "" {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	f.t.Fatalf("others than %d:\n%s", nodes[0], last)
}

// fateOf gives what was told, or an error when nothing is within a second.
func fateOf(fate chan error) error {
	select {
	case err := <-fate:
		return err
	case <-time.After(time.Second):
		return errors.New("nothing was told")
	}
}

func oneRecord(value string) batch.Batch {
	b := batch.NewBuilder(batch.BuilderOptions{})
	b.Add(batch.Record{Timestamp: testNow, Value: []byte(value)})
	out, err := b.Build()
	if err != nil {
		panic(err)
	}
	return out
}

// onThree runs a test of a partition on three brokers. The first leads it, and it has one record.
func onThree(t *testing.T, test func(t *testing.T, f *fabric, p *Partition)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.open(Spec{Replicas: on(1, 2, 3)})
		p := f.leader()
		mustCommit(t, p, "one")
		test(t, f, p)
	})
}
