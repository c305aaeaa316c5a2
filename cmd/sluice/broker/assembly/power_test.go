package assembly

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/goleak"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/tier"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/txn"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// site is a broker's transactions on the real logs, relaxed by default, on a file system that loses power.
type site struct {
	t      *testing.T
	fs     *vfs.PowerFS
	boot   int
	config *config.Resolver
	broker *Broker
	engine *engine.Engine
	ctl    *quorum.Controller
	txns   *txn.Transactions
}

// The topics of a site, of two partitions each: one keeps what a power cut takes from the other.
const kept, loose = "kept", "loose"

func newSite(t *testing.T, seed uint64) *site {
	static, _, err := config.NewStatic(config.Layer{Name: "test", Values: map[string]string{
		"sluice.durability": "relaxed", "transaction.two.phase.commit.enable": "true",
		"transaction.state.log.num.partitions": "2", "offsets.topic.num.partitions": "1",
	}})
	if err != nil {
		t.Fatal(err)
	}
	s := &site{t: t, fs: vfs.PowerLoss(seed), config: config.NewResolver(static)}
	s.start()
	strict := "strict"
	if _, err := quorum.Call[meta.CreateTopicsResult](s.ctl, meta.CreateTopics{Topics: []meta.NewTopic{
		{Name: kept, Partitions: 2, Replication: 1, Config: []meta.ConfigValue{{Name: "sluice.durability", Value: &strict}}},
		{Name: loose, Partitions: 2, Replication: 1},
	}}); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *site) start() {
	s.t.Helper()
	quiet := slog.New(slog.DiscardHandler)
	if testing.Verbose() {
		quiet = slog.New(slog.NewTextHandler(s.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	}
	s.broker = start(s.t, Options{
		Config: s.config, FS: s.fs, Dir: "/data", Clock: clock.System, Logger: quiet,
		TuneStore: func(o *store.Options) { o.BootID = fmt.Sprint("boot", s.boot) },
	})
	s.engine, s.ctl, s.txns = s.broker.Engine, s.broker.Controller, s.broker.API.Txns
}

// start runs a single-node broker.
func start(t *testing.T, o Options) *Broker {
	t.Helper()
	b := New(o)
	for _, step := range []func() error{b.Recover, b.OpenMetadata, b.Start} {
		if err := step(); err != nil {
			t.Fatal(err, b.Close())
		}
	}
	return b
}

// stop ends the process; after a crash its errors mean nothing.
func (s *site) stop() { _ = s.broker.Close() }

// attempt is one transaction and what its client knows of it.
type attempt struct {
	values   map[kafkaproto.TopicPartition]string
	wants    bool           // to commit
	token    coord.Producer // with which it was to be prepared
	prepared bool           // it was told so
	answered bool           // it was told that it has ended as it wants
	old      bool
}

// writer is a client with a transactional id.
type writer struct {
	s    *site
	id   string
	rng  *rand.Rand
	old  bool // of transaction version 0
	pair coord.Producer
	next map[kafkaproto.TopicPartition]int32 // sequences
	past []*attempt
}

// ask waits for an answer, and asks again as clients do.
func ask(call func(reply func(error))) error {
	for {
		got := make(chan error, 1)
		call(func(err error) { got <- err })
		err := <-got
		if !errors.Is(err, kerr.ConcurrentTransactions) && !errors.Is(err, kerr.CoordinatorLoadInProgress) {
			return err
		}
		runtime.Gosched()
	}
}

// begin makes a new producer of the id.
func (w *writer) begin() error {
	w.next = make(map[kafkaproto.TopicPartition]int32)
	return ask(func(reply func(error)) {
		w.s.txns.Init(coordinator.InitRequest{ID: w.id, TimeoutMs: 600_000, Expected: coordinator.None},
			func(p, _ coord.Producer, err error) { w.pair = p; reply(err) })
	})
}

func (w *writer) version() int16 {
	if w.old {
		return 0
	}
	return 2
}

// write puts a record into a partition, as part of the transaction.
func (w *writer) write(tp kafkaproto.TopicPartition, value string) error {
	if err := ask(func(reply func(error)) {
		w.s.txns.Add(0, w.id, w.pair, []kafkaproto.TopicPartition{tp}, w.version(), reply)
	}); err != nil {
		return err
	}
	b := batch.NewBuilder(batch.BuilderOptions{Transactional: true,
		Producer: &batch.Producer{ID: w.pair.ID, Epoch: w.pair.Epoch, BaseSequence: w.next[tp]}})
	b.Add(batch.Record{Value: []byte(value)})
	built, err := b.Build()
	if err != nil {
		return err
	}
	p := w.s.engine.Get(tp.Topic, tp.Partition)
	res, err := p.Append(built, engine.AppendOptions{})
	if err != nil {
		return err
	}
	w.next[tp]++
	return ask(func(reply func(error)) { p.WhenAppended(res, reply) })
}

// transact does one transaction, and notes how far it came.
func (w *writer) transact() error {
	a := &attempt{values: make(map[kafkaproto.TopicPartition]string), wants: w.rng.IntN(3) > 0, old: w.old, token: coordinator.None}
	w.past = append(w.past, a)
	topics := [][]string{{loose}, {loose}, {kept}, {kept, loose}}[w.rng.IntN(4)]
	for _, topic := range topics {
		for i := range int32(1 + w.rng.IntN(2)) {
			tp := kafkaproto.TopicPartition{Topic: topic, Partition: i}
			value := fmt.Sprintf("%s/%d/%s", w.id, len(w.past), tp)
			if err := w.write(tp, value); err != nil {
				return err
			}
			a.values[tp] = value
		}
	}
	if !w.old && w.rng.IntN(4) == 0 {
		a.token = w.pair
		if err := ask(func(reply func(error)) { w.s.txns.Prepare(w.id, w.pair, reply) }); err != nil {
			return err
		}
		a.prepared = true
	}
	err := ask(func(reply func(error)) {
		w.s.txns.End(w.id, w.pair, a.wants, w.version(), func(p coord.Producer, err error) {
			if err == nil && p != w.pair {
				w.pair, w.next = p, make(map[kafkaproto.TopicPartition]int32)
			}
			reply(err)
		})
	})
	a.answered = err == nil
	return err
}

// recover is what a client does after a crash: it ends what it had prepared, and begins anew.
func (w *writer) recover() {
	w.s.t.Helper()
	if n := len(w.past); n > 0 && w.past[n-1].token != coordinator.None {
		a := w.past[n-1]
		err := ask(func(reply func(error)) { w.s.txns.Complete(w.id, a.token, a.wants, reply) })
		if err != nil && a.prepared {
			w.s.t.Fatalf("%s: its prepared transaction cannot be ended: %v", w.id, err)
		}
		a.answered = a.answered || err == nil
	}
	if err := w.begin(); err != nil {
		w.s.t.Fatalf("%s cannot begin anew: %v", w.id, err)
	}
}

// visible is what readers of committed records see, and checks that nothing holds them back.
func (s *site) visible() map[string]bool {
	s.t.Helper()
	seen := make(map[string]bool)
	for _, topic := range []string{kept, loose} {
		for i := range int32(2) {
			p := s.engine.Get(topic, i)
			if p.LastStable() != p.HighWatermark() {
				s.t.Errorf("%s: readers wait at %d of %d: %+v", p.TP(), p.LastStable(), p.HighWatermark(), p.Producers())
			}
			open := make(map[kafkaproto.ProducerID][]string)
			s.read(p, func(b batch.Batch) {
				if m, err := b.Marker(); b.IsControl() && err == nil {
					for _, v := range open[b.ProducerID()] {
						seen[v] = m.Kind == batch.Commit
					}
					delete(open, b.ProducerID())
					return
				}
				_ = b.Each(1<<20, func(r *batch.Record) (bool, error) {
					open[b.ProducerID()] = append(open[b.ProducerID()], string(r.Value))
					return true, nil
				})
			})
		}
	}
	return seen
}

func (s *site) read(p *engine.Partition, each func(batch.Batch)) {
	s.t.Helper()
	for off := p.LogStart(); off < p.HighWatermark(); {
		r, err := p.Read(off, 1<<20, engine.ReadUncommitted, true)
		if err != nil {
			s.t.Fatal(err)
		}
		buf := make([]byte, r.Range.Len)
		if n, err := r.Range.File.ReadAt(buf, r.Range.Pos); n < len(buf) {
			s.t.Fatal(err)
		}
		r.Range.Release()
		if _, err := batch.Scan(buf, func(_ int, b batch.Batch) (bool, error) {
			each(b)
			off = b.NextOffset()
			return true, nil
		}); err != nil {
			s.t.Fatal(err)
		}
	}
}

// check holds what readers see against what the clients were told. lost: power was, now or before.
func (a *attempt) check(t *testing.T, seen map[string]bool, lost bool) {
	t.Helper()
	var in, out []string
	for tp, v := range a.values {
		durable := tp.Topic == kept || !lost
		switch {
		case seen[v] && a.answered && !a.wants && (durable || !a.old):
			t.Errorf("%s was aborted, and is there", v)
		case !durable:
		case seen[v]:
			in = append(in, v)
		default:
			out = append(out, v)
		}
	}
	if a.answered && a.wants && len(out) > 0 || len(in) > 0 && len(out) > 0 {
		t.Errorf("of a transaction (committed: %v, the client knows: %v) %s are there, %s are not", a.wants, a.answered,
			strings.Join(in, " "), strings.Join(out, " "))
	}
}

// TestPowerLoss: whatever the power takes from relaxed topics, and from the coordinator's log with them, transactions
// with strict partitions are there as a whole once their client was told so, what was prepared waits for its end, and
// nothing holds readers back once the producers have begun anew (G10, G12).
func TestPowerLoss(t *testing.T) {
	defer goleak.VerifyNone(t)
	run := tier.Of(t, 20, 0)
	for seed := range run.Seeds() {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { powerLoss(t, seed) })
	}
	run.Report(t, "4 crashes each")
}

func powerLoss(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 12))
	s := newSite(t, seed)
	defer func() { s.stop() }()
	var all []*writer
	for i := range 4 {
		all = append(all, &writer{s: s, id: fmt.Sprint("writer", i), rng: rand.New(rand.NewPCG(seed, uint64(i))), old: i == 3})
	}
	lost := false
	for range 4 {
		for _, w := range all {
			w.recover()
		}
		enough := make(chan struct{}, 1000)
		var writing sync.WaitGroup
		var crashed atomic.Bool
		for _, w := range all {
			writing.Go(func() {
				for {
					err := w.transact()
					if crashed.Load() {
						return
					}
					if err != nil {
						t.Errorf("%s: %v", w.id, err)
					}
					select {
					case enough <- struct{}{}:
					default:
					}
				}
			})
		}
		for range 1 + rng.IntN(40) {
			<-enough
		}
		kind := vfs.CrashKind(rng.IntN(2))
		crashed.Store(true)
		next := s.fs.Crash(kind)
		s.stop()
		writing.Wait()
		if s.fs = next; kind == vfs.PowerCrash {
			s.boot++
			lost = true
		}
		s.start()
		for _, w := range all {
			w.recover()
		}
		seen := s.visible()
		for _, w := range all {
			for _, a := range slices.Backward(w.past) {
				a.check(t, seen, lost)
			}
		}
		if t.Failed() {
			return
		}
	}
}
