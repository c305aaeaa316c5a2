package coordinator

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
)

// bench drives one machine: it gives ids when asked, keeps the log, and can replay it.
type bench struct {
	t    interface{ Fatalf(string, ...any) }
	m    *Machine
	now  coord.Now
	log  []coord.Record
	tick coord.Ticket
	next kafkaproto.ProducerID
	work []Work
}

const testExpiry = 1_000_000

func newBench(t interface{ Fatalf(string, ...any) }) *bench {
	b := &bench{t: t, m: NewMachine(Config{IDExpiry: testExpiry}), now: coord.Now{Wall: 5000, Steady: 5000}, next: 100}
	b.do(&workInput{})
	return b
}

// take keeps what a call wrote, and gives the answer to the last ticket.
func (b *bench) take(e *coord.Effects[any]) (answer any) {
	for _, en := range e.Entries {
		b.log = append(b.log, en.Record)
	}
	for _, r := range e.Replies {
		if w, ok := r.Out.([]Work); ok {
			b.work = append(b.work, w...)
			b.tick++
			var again coord.Effects[any]
			b.m.Step(b.now, b.tick, &workInput{}, &again)
			b.take(&again)
			continue
		}
		answer = r.Out
	}
	return answer
}

func (b *bench) do(in input) any {
	b.tick++
	var e coord.Effects[any]
	b.m.Step(b.now, b.tick, in, &e)
	return b.take(&e)
}

// pass lets time go by.
func (b *bench) pass(ms int64) {
	b.now.Wall, b.now.Steady = b.now.Wall+ms, b.now.Steady+ms
	for b.m.Deadline() <= b.now.Steady {
		var e coord.Effects[any]
		b.m.Tick(b.now, &e)
		b.take(&e)
	}
}

func (b *bench) fresh() kafkaproto.ProducerID { b.next++; return b.next }

func (b *bench) init(id string, expected coord.Producer, keep bool) initOutput {
	in := &initInput{id: id, timeout: 1000, expected: expected, keep: keep, fresh: kafkaproto.NoProducerID}
	out := b.do(in).(initOutput)
	if out.needID {
		in.fresh = b.fresh()
		out = b.do(in).(initOutput)
	}
	return out
}

func (b *bench) end(id string, p coord.Producer, commit bool, version int16) endOutput {
	in := &endInput{id: id, producer: p, commit: commit, version: version, fresh: kafkaproto.NoProducerID}
	out := b.do(in).(endOutput)
	if out.needID {
		in.fresh = b.fresh()
		out = b.do(in).(endOutput)
	}
	return out
}

func (b *bench) add(id string, p coord.Producer, version int16, partitions ...int32) *kerr.Error {
	in := &addInput{id: id, producer: p, version: version}
	for _, n := range partitions {
		in.partitions = append(in.partitions, kafkaproto.TopicPartition{Topic: "t", Partition: n})
	}
	return b.do(in).(*kerr.Error)
}

// mark gives all that is decided its markers.
func (b *bench) mark() {
	work := b.work
	b.work = nil
	for _, w := range work {
		b.do(&markedInput{id: w.ID, decision: w.decision, partitions: w.Partitions})
	}
}

func (b *bench) replayed() *Machine {
	m := NewMachine(b.m.cfg)
	for i := range b.log {
		if err := m.Apply(&b.log[i]); err != nil {
			b.t.Fatalf("replay: %v", err)
		}
	}
	return m
}

func pair(id, epoch int) coord.Producer {
	return coord.Producer{ID: kafkaproto.ProducerID(id), Epoch: kafkaproto.ProducerEpoch(epoch)}
}

func want[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func (b *bench) status(id string) string {
	if d := b.do(&describeInput{id}).(*Description); d != nil {
		return d.Status.String()
	}
	return "unknown"
}

// TestNewClients is a transaction of transaction version 2: each end gives the next epoch, and a request
// that is repeated gets the same answer.
func TestNewClients(t *testing.T) {
	b := newBench(t)
	p := b.init("a", none, false).producer
	want(t, "first", p, pair(101, 0))
	want(t, "commit of nothing", b.end("a", p, true, 2).err, kerr.InvalidTxnState)
	want(t, "add", b.add("a", p, 2, 1, 0), nil)
	want(t, "add to another's", b.add("a", pair(101, 1), 2, 1), kerr.ProducerFenced)
	want(t, "unknown id", b.add("z", p, 2, 1), kerr.InvalidProducerIDMapping)
	out := b.end("a", p, true, 2)
	want(t, "end", out, endOutput{producer: pair(101, 1)})
	want(t, "repeated before the markers", b.end("a", p, true, 2).err, kerr.ConcurrentTransactions)
	want(t, "next before the markers", b.add("a", out.producer, 2, 1), kerr.ConcurrentTransactions)
	want(t, "work", fmt.Sprint(b.work), fmt.Sprint([]Work{{ID: "a", Producer: pair(101, 1), Commit: true, Version: 2,
		Partitions: []kafkaproto.TopicPartition{{Topic: "t"}, {Topic: "t", Partition: 1}}, decision: b.m.find("a").state}}))
	b.do(&markedInput{id: "a", decision: b.work[0].decision, partitions: b.work[0].Partitions[:1]})
	want(t, "half marked", b.status("a"), "PrepareCommit")
	b.mark()
	want(t, "marked", b.status("a"), "CompleteCommit")
	want(t, "repeated", b.end("a", p, true, 2), out)
	want(t, "changed its mind", b.end("a", p, false, 2).err, kerr.InvalidTxnState)
	want(t, "abort of nothing", b.end("a", out.producer, false, 2), endOutput{producer: pair(101, 2)})
	want(t, "complete at once", b.status("a"), "CompleteAbort")
}

// TestNextInTurn: who has patience is let in by the step that ends the transaction before, and is not kept for
// longer than that.
func TestNextInTurn(t *testing.T) {
	b := newBench(t)
	p := b.init("a", none, false).producer
	b.add("a", p, 2, 0)
	next := b.end("a", p, true, 2).producer
	add := func(p coord.Producer, partition int32) coord.Ticket {
		in := &addInput{id: "a", producer: p, version: 2, patience: 100,
			partitions: []kafkaproto.TopicPartition{{Topic: "t", Partition: partition}}}
		b.tick++
		var e coord.Effects[any]
		if b.m.Step(b.now, b.tick, in, &e); len(e.Replies)+len(e.Entries) > 0 {
			t.Fatalf("answered before the markers: %+v", e)
		}
		return b.tick
	}
	late := add(next, 1)
	b.now.Steady += 100
	var e coord.Effects[any]
	b.m.Tick(b.now, &e)
	want(t, "out of patience", fmt.Sprint(e.Replies), fmt.Sprint([]coord.Reply[any]{{To: late, Out: kerr.ConcurrentTransactions}}))

	first, second, old := add(next, 1), add(next, 2), add(p, 3)
	work := b.work[0]
	b.tick++
	e = coord.Effects[any]{}
	b.m.Step(b.now, b.tick, &markedInput{id: "a", decision: work.decision, partitions: work.Partitions}, &e)
	var none *kerr.Error
	want(t, "let in", fmt.Sprint(e.Replies), fmt.Sprint([]coord.Reply[any]{
		{To: first, Out: none}, {To: second, Out: none}, {To: old, Out: kerr.ProducerFenced, Current: true},
		{To: b.tick, Out: []kafkaproto.TopicPartition(nil)},
	}))
	want(t, "records", len(e.Entries), 3)
	d := b.do(&describeInput{"a"}).(*Description)
	want(t, "the next one", fmt.Sprint(d.Status, d.Partitions), "Ongoing [t-1 t-2]")
	b.now.Steady += 200
	e = coord.Effects[any]{}
	if b.m.Tick(b.now, &e); len(e.Replies) > 0 {
		t.Errorf("answered twice: %+v", e.Replies)
	}
}

// TestOldClients keep their epoch.
func TestOldClients(t *testing.T) {
	b := newBench(t)
	p := b.init("a", none, false).producer
	want(t, "abort of nothing", b.end("a", p, false, 0).err, kerr.InvalidTxnState)
	b.add("a", p, 0, 1)
	want(t, "end", b.end("a", p, true, 0), endOutput{producer: p})
	want(t, "again", b.end("a", p, true, 0).err, kerr.ConcurrentTransactions)
	b.mark()
	want(t, "repeated", b.end("a", p, true, 0).err, nil)
	want(t, "changed its mind", b.end("a", p, false, 0).err, kerr.InvalidTxnState)
	want(t, "next", b.add("a", p, 0, 1), nil)
}

// TestFencing: a new instance ends what the old one left open, and gets an epoch above the marker's.
func TestFencing(t *testing.T) {
	b := newBench(t)
	old := b.init("a", none, false).producer
	b.add("a", old, 2, 1)
	want(t, "while it is open", b.init("a", none, false).err, kerr.ConcurrentTransactions)
	want(t, "marker", b.work[0].Producer, pair(101, 1))
	want(t, "while it is aborted", b.init("a", none, false).err, kerr.ConcurrentTransactions)
	b.mark()
	want(t, "next instance", b.init("a", none, false).producer, pair(101, 2))
	want(t, "old instance", b.add("a", old, 2, 1), kerr.ProducerFenced)
	want(t, "old instance ends", b.end("a", old, true, 2).err, kerr.ProducerFenced)
	want(t, "old instance asks for more", b.init("a", old, false).err, kerr.ProducerFenced)
	// One that goes on after an error names its pair, and may repeat the request.
	want(t, "goes on", b.init("a", pair(101, 2), false).producer, pair(101, 3))
	want(t, "repeats", b.init("a", pair(101, 2), false).producer, pair(101, 3))
}

// TestLateInit: an InitProducerId that was delayed, or comes of an instance that was replaced, leaves the transaction
// alone that its successor has open. The owner's own aborts it, as in Kafka.
func TestLateInit(t *testing.T) {
	b := newBench(t)
	first := b.init("a", none, false).producer
	second := b.init("a", first, false).producer
	want(t, "add", b.add("a", second, 2, 0), nil)
	want(t, "again, late", b.init("a", first, false), refuseInit(kerr.ProducerFenced))
	want(t, "end", b.end("a", second, true, 2).err, nil)
	b.mark()
	third := b.init("a", none, false).producer
	want(t, "add", b.add("a", third, 2, 0), nil)
	want(t, "of the one before", b.init("a", second, false), refuseInit(kerr.ProducerFenced))
	want(t, "of the owner", b.init("a", third, false), refuseInit(kerr.ConcurrentTransactions))
	want(t, "end of what was aborted", b.end("a", third, true, 2).err, kerr.ConcurrentTransactions)
}

func TestEpochsRunOut(t *testing.T) {
	b := newBench(t)
	b.init("a", none, false)
	n := *b.m.find("a").state
	n.producer.Epoch = lastWriterEpoch
	b.m.store(b.m.find("a"), &n)
	last := n.producer
	b.add("a", last, 2, 1)
	out := b.end("a", last, true, 2)
	want(t, "next id", out.producer, pair(102, 0))
	want(t, "marker", b.work[0].Producer, pair(101, lastWriterEpoch+1))
	b.mark()
	want(t, "repeated", b.end("a", last, true, 2), out)
	want(t, "goes on", b.add("a", out.producer, 2, 1), nil)
	b.end("a", out.producer, false, 2)
	b.mark()

	n = *b.m.find("a").state
	n.producer.Epoch = lastWriterEpoch
	b.m.store(b.m.find("a"), &n)
	want(t, "next id by init", b.init("a", n.producer, false).producer, pair(103, 0))
	want(t, "repeated init", b.init("a", n.producer, false).producer, pair(103, 0))
}

func TestRow69Timeouts(t *testing.T) {
	b := newBench(t)
	p := b.init("a", none, false).producer
	b.add("a", p, 2, 1)
	b.pass(999)
	want(t, "in time", b.status("a"), "Ongoing")
	b.pass(1)
	want(t, "late", b.status("a"), "PrepareAbort")
	b.mark()
	want(t, "late commit", b.end("a", p, true, 2).err, kerr.InvalidTxnState)
	want(t, "late abort", b.end("a", p, false, 2), endOutput{producer: pair(101, 1)})
	b.pass(testExpiry)
	want(t, "idle for long", b.status("a"), "unknown")
	if m := b.replayed(); len(m.sorted()) != 0 {
		t.Fatal("the log remembers it")
	}
}

// TestTwoPhases: a prepared transaction waits for its end through time-outs and new instances.
func TestTwoPhases(t *testing.T) {
	b := newBench(t)
	p := b.init("a", none, false).producer
	want(t, "nothing to prepare", b.do(&prepareInput{"a", p}).(*kerr.Error), kerr.InvalidTxnState)
	b.add("a", p, 2, 1)
	want(t, "prepare", b.do(&prepareInput{"a", p}).(*kerr.Error), nil)
	want(t, "write", b.add("a", p, 2, 2), kerr.InvalidTxnState)
	b.pass(100_000)
	want(t, "new instance", b.init("a", none, false).err, kerr.ConcurrentTransactions)
	want(t, "waits", b.status("a"), "Ongoing")

	kept := b.init("a", none, true)
	want(t, "handed over", kept, initOutput{producer: pair(101, 1), ongoing: p})
	want(t, "old owner", b.end("a", p, true, 2).err, kerr.ProducerFenced)
	out := b.end("a", kept.producer, true, 2)
	want(t, "committed", out, endOutput{producer: pair(101, 2)})
	b.mark()
	b.add("a", out.producer, 2, 1)
	d := b.do(&describeInput{"a"}).(*Description)
	want(t, "who asks later", fmt.Sprint(d.Outcomes), fmt.Sprint([]Outcome{{Token: p, Commit: true}}))
}

// complete is the second phase by token.
func (b *bench) complete(id string, token coord.Producer, commit bool) *kerr.Error {
	in := &endInput{id: id, producer: token, commit: commit, version: 2, byToken: true, fresh: kafkaproto.NoProducerID}
	out := b.do(in).(endOutput)
	if out.needID {
		in.fresh = b.fresh()
		out = b.do(in).(endOutput)
	}
	return out.err
}

// TestCompleteByToken: who has the token ends the transaction, whoever owns it, and learns later how it ended.
func TestCompleteByToken(t *testing.T) {
	b := newBench(t)
	var tokens []coord.Producer
	for i := range 3 {
		p := b.init("a", none, false).producer
		tokens = append(tokens, p)
		want(t, "nothing is open", b.complete("a", p, false), kerr.InvalidTxnState)
		b.add("a", p, 2, 1)
		want(t, "prepare", b.do(&prepareInput{"a", p}).(*kerr.Error), nil)
		owner := p
		if i == 1 {
			owner = b.init("a", none, true).producer
		}
		want(t, "complete", b.complete("a", p, i != 2), nil)
		want(t, "again, before the markers", b.complete("a", p, i != 2), nil)
		want(t, "the other way", b.complete("a", p, i == 2), kerr.InvalidTxnState)
		want(t, "marker above all pairs", b.work[0].Producer, pair(101, int(owner.Epoch)+1))
		b.mark()
		want(t, "its owner's own end", b.end("a", owner, i != 2, 2), endOutput{producer: pair(101, int(owner.Epoch)+1)})
	}
	p := b.init("a", none, false).producer
	b.add("a", p, 2, 1)
	for i, token := range tokens {
		want(t, "later", b.complete("a", token, i != 2), nil)
		want(t, "later, the other way", b.complete("a", token, i == 2), kerr.InvalidTxnState)
	}
	want(t, "untouched by all that", b.status("a"), "Ongoing")
	want(t, "a token that never was", b.complete("a", pair(101, 999), true), kerr.ProducerFenced)
	want(t, "an id that never was", b.complete("b", p, true), kerr.InvalidProducerIDMapping)
}

// TestTokensAreUnique: an old client keeps its epoch, so that two of its transactions would have one token.
func TestTokensAreUnique(t *testing.T) {
	b := newBench(t)
	p := b.init("a", none, false).producer
	b.add("a", p, 0, 1)
	want(t, "first", b.do(&prepareInput{"a", p}).(*kerr.Error), nil)
	want(t, "commit", b.end("a", p, true, 0).err, nil)
	b.mark()
	want(t, "next", b.add("a", p, 0, 1), nil)
	want(t, "same token", b.do(&prepareInput{"a", p}).(*kerr.Error), kerr.TransactionAbortable)
	want(t, "the first one's commit, repeated", b.complete("a", p, true), nil)
	want(t, "the first one's abort", b.complete("a", p, false), kerr.InvalidTxnState)
	want(t, "the second one", b.status("a"), "Ongoing")
	want(t, "abort", b.end("a", p, false, 0).err, nil)
	b.mark()
	p = b.init("a", none, false).producer
	b.add("a", p, 0, 1)
	want(t, "new epoch", b.do(&prepareInput{"a", p}).(*kerr.Error), nil)
}

// TestFencedOwner: a transaction that was handed over and not prepared is aborted by the next producer, and who
// had it is fenced.
func TestFencedOwner(t *testing.T) {
	b := newBench(t)
	p := b.init("a", none, false).producer
	b.add("a", p, 2, 1)
	kept := b.init("a", none, true).producer
	want(t, "next producer", b.init("a", none, false).err, kerr.ConcurrentTransactions)
	want(t, "marker", b.work[0].Producer, pair(101, int(kept.Epoch)+1))
	b.mark()
	want(t, "who had it writes", b.add("a", kept, 2, 1), kerr.ProducerFenced)
	want(t, "who had it commits", b.end("a", kept, true, 2).err, kerr.InvalidTxnState)
}

// TestOldestPrepared is what the gauge shows.
func TestOldestPrepared(t *testing.T) {
	b := newBench(t)
	want(t, "none", b.m.waiting(), Prepared{})
	for _, id := range []string{"b", "a", "c"} {
		p := b.init(id, none, false).producer
		b.add(id, p, 2, 1)
		if id != "c" {
			b.do(&prepareInput{id, p})
		}
		b.pass(10)
	}
	want(t, "two", b.m.waiting(), Prepared{Count: 2, OldestMs: 5000, OldestID: "b"})
	b.complete("b", b.m.find("b").producer, true)
	b.init("c", none, true) // who takes it over and dies leaves it waiting as well
	want(t, "one was handed over", b.m.waiting(), Prepared{Count: 2, OldestMs: 5010, OldestID: "a"})
}

// TestModel calls a machine at random and holds it to the invariants.
func TestModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := newBench(t)
		type ended struct {
			marker coord.Producer
			commit bool
		}
		decided := make(map[string][]ended)
		wrote := make(map[coord.Producer]string) // pairs that were allowed to write, by whom
		known := []coord.Producer{none}
		ids := []string{"a", "b"}
		steps := rapid.IntRange(1, 80).Draw(t, "steps")
		for range steps {
			id := rapid.SampledFrom(ids).Draw(t, "id")
			p := rapid.SampledFrom(known).Draw(t, "pair")
			version := int16(2 * rapid.IntRange(0, 1).Draw(t, "version"))
			switch rapid.IntRange(0, 9).Draw(t, "do") {
			case 0:
				if out := b.init(id, p, false); out.err == nil {
					known = append(known, out.producer)
				}
			case 1:
				if out := b.init(id, p, true); out.err == nil {
					known = append(known, out.producer)
				}
			case 2, 3:
				if b.add(id, p, version, rapid.Int32Range(0, 3).Draw(t, "partition")) == nil {
					wrote[p] = id
				}
			case 4, 5:
				if out := b.end(id, p, rapid.Bool().Draw(t, "commit"), version); out.err == nil {
					known = append(known, out.producer)
				}
			case 6:
				b.do(&prepareInput{id, p})
			case 7:
				b.pass(rapid.Int64Range(1, 2000).Draw(t, "ms"))
			case 8:
				b.mark()
			case 9:
				b.complete(id, p, rapid.Bool().Draw(t, "commit by token"))
			}
			for _, w := range b.work {
				e := ended{w.Producer, w.Commit}
				if slices.Contains(decided[w.ID], e) && w.Version >= 2 {
					continue // still waiting to be marked, or told again
				}
				for _, other := range decided[w.ID] {
					if other.marker == w.Producer && w.Version >= 2 {
						t.Fatalf("marker %v of %s was a decision before, and another one", w.Producer, w.ID)
					}
				}
				decided[w.ID] = append(decided[w.ID], e)
			}
			live, replayed := states(b.m), states(b.replayed())
			if !reflect.DeepEqual(live, replayed) {
				t.Fatalf("replay gives %v, live is %v", replayed, live)
			}
		}
		for p, id := range wrote {
			for other := range wrote {
				if p.ID == other.ID && wrote[other] != id {
					t.Fatalf("producer id %d wrote for two transactional ids", p.ID)
				}
			}
		}
		b.mark()
		for _, id := range ids {
			if t1 := b.m.find(id); t1 != nil && t1.status.decided() {
				t.Fatalf("%s is %v although all is marked", id, t1.status)
			}
		}
	})
}

func states(m *Machine) map[string]string {
	all := make(map[string]string)
	for _, id := range m.sorted() {
		all[id] = fmt.Sprintf("%+v", *m.find(id).state)
	}
	return all
}

// TestLoaded: what was decided before a restart gets its markers.
func TestLoaded(t *testing.T) {
	b := newBench(t)
	p := b.init("a", none, false).producer
	b.add("a", p, 2, 1)
	b.end("a", p, true, 2)
	m := b.replayed()
	m.Loaded(b.now)
	b.m, b.work = m, nil
	b.do(&workInput{})
	want(t, "told again", len(b.work), 1)
	b.mark()
	want(t, "complete", b.status("a"), "CompleteCommit")
}

func FuzzState(f *testing.F) {
	f.Add((&state{producer: pair(7, 1), next: none, previous: -1, lastEpoch: 3, prepared: 5,
		partitions: []kafkaproto.TopicPartition{{Topic: "t"}}, outcomes: []Outcome{{Token: pair(1, 2), Commit: true}}}).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := decodeState(b)
		if err != nil {
			return
		}
		again, err := decodeState(s.encode())
		if err != nil || !reflect.DeepEqual(s, again) {
			t.Fatalf("%+v is read again as %+v (%v)", s, again, err)
		}
	})
}

// TestClockThatJumps: the time of an open transaction goes on as it began, whatever the wall clock says when
// partitions are added.
func TestClockThatJumps(t *testing.T) {
	for _, jump := range []int64{600_000, -600_000} {
		b := newBench(t)
		p := b.init("a", none, false).producer // for a second
		want(t, "add", b.add("a", p, 2, 1), nil)
		b.pass(400)
		b.now.Wall += jump
		want(t, "add", b.add("a", p, 2, 2), nil)
		b.pass(500)
		want(t, "within its time", b.status("a"), "Ongoing")
		b.pass(200)
		want(t, "after it", b.status("a"), "PrepareAbort")
	}
}
