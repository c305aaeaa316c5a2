package view

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/tier"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/store"
)

// TestViewSurvivesFailover compares real replicas with a list of every match ever written (V1, V3, V4, V6).
// Consumers keep their positions while leaders change, replicas crash, lose their view state or receive snapshots,
// and each replica deletes and compacts on its own schedule.
func TestViewSurvivesFailover(t *testing.T) {
	for seed := range tier.Of(t, 40, 1).Seeds() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newModel(t, seed)
				defer m.close()
				for range 200 {
					m.step()
				}
			})
		})
	}
}

// A leader that does not know the start sends new consumers to offset 0. The next leader must accept that offset even
// as the only remaining replica, until a match of its own term is deleted.
func TestOffsetZeroAfterLeaderChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, store.Config{Strict: true}, true)
		defer r.close()
		fetch := func(want error) {
			t.Helper()
			b := r.set.Budget()
			defer b.Done()
			if _, err := r.view.Fetch(Query{MinOne: true}, r.source(), b); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		for range 2 {
			a, err := r.log.Append(batchOf(t, "yes"), store.AppendOptions{})
			ok(t, errors.Join(err, r.log.DeleteRecords(a.End)))
			r.log.Commit(a.End)
			fetch(kerr.OffsetOutOfRange)
			ok(t, errors.Join(r.log.StartReplica(journal.ConfState{Voters: []uint64{1}}), r.log.StopReplica()))
			r.kill()
			fetch(nil)
		}
	})
}

// written is a match in the model.
type written struct {
	offset    kafkaproto.Offset
	timestamp int64
	openIn    kafkaproto.ProducerID // 0 once it is decided
	aborted   bool
}

type consumer struct {
	committed bool
	position  kafkaproto.Offset
	// owed is the offset from which the consumer expects every match. It is above position after a seek to the end.
	owed kafkaproto.Offset
}

type model struct {
	t        *testing.T
	rng      *rand.Rand
	replicas []*replica
	leader   *replica
	rarity   int

	entries   []store.Entry
	term      uint64
	end       kafkaproto.Offset
	sequences [3]int32
	inTxn     [3]bool
	matches   []written
	consumers []*consumer
	// deletedOpen is set once a match was deleted before its transaction ended.
	deletedOpen bool
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{t: t, rng: rand.New(rand.NewPCG(seed, 2))}
	m.rarity = 2 + m.rng.IntN(25)
	c := store.Config{SegmentBytes: 400, Strict: true, MinCleanableRatio: -1, DeleteRetention: time.Second, Compact: seed%3 == 0}
	if seed%4 == 0 {
		c.Delete, c.RetentionBytes = true, 1000
		m.replicas = []*replica{newReplica(t, c, true)}
	} else {
		m.replicas = []*replica{newReplica(t, c, false), newReplica(t, c, false), newReplica(t, c, false)}
	}
	for i := range 4 {
		m.consumers = append(m.consumers, &consumer{committed: i%2 == 0})
	}
	m.elect(m.replicas[0])
	return m
}

func (m *model) close() {
	for _, r := range m.replicas {
		r.close()
	}
}

func (m *model) step() {
	i := m.rng.IntN(len(m.replicas))
	r, c := m.replicas[i], m.consumers[m.rng.IntN(len(m.consumers))]
	switch n := m.rng.IntN(100); {
	case n < 30:
		m.produce()
	case n < 42:
		m.endTransaction()
	case n < 57:
		m.consume(c)
	case n < 60:
		m.seekToEnd(c)
	case n < 68:
		m.checkOffsets(c.committed)
	case n < 73:
		m.deleteRecords()
	case n < 85:
		r.run(1 + m.rng.IntN(3))
	case n < 92:
		m.elect(r)
	case n < 96:
		m.restart(r)
	case n < 99 && r != m.leader && lastIndex(r) < len(m.entries):
		if n == 96 { // reassignment to a new broker
			r.close()
			m.replicas[i] = newReplica(m.t, r.config, false)
		}
		m.replicas[i].install(m.leader)
	default:
		m.catchUp(r)
	}
	for _, w := range m.matches {
		m.deletedOpen = m.deletedOpen || w.openIn != 0 && (w.offset < m.leader.log.StartOffset() ||
			m.leader.solo && w.offset < m.leader.view.mu.starts.before(maxOffset).source)
	}
}

func (m *model) restart(r *replica) {
	switch m.rng.IntN(6) {
	case 0:
		r.close()
		ok(m.t, r.fs.RemoveAll("/data/"+Dir))
		r.informed = false
		r.open()
	case 1:
		r.close()
		r.open()
	default:
		r.kill()
	}
	if r == m.leader {
		m.elect(m.replicas[m.rng.IntN(len(m.replicas))])
	}
}

func lastIndex(r *replica) int {
	last, err := r.log.RaftStorage().LastIndex()
	ok(r.t, err)
	return int(last)
}

func (m *model) catchUp(r *replica) {
	if r.solo {
		return
	}
	if missing := m.entries[lastIndex(r):]; len(missing) > 0 {
		_, err := r.log.AppendEntries(missing)
		ok(m.t, err)
	}
	ok(m.t, r.log.Flush())
	r.log.CommitEntries(uint64(len(m.entries)), m.end)
}

func (m *model) propose(e store.Entry) {
	e.Index, e.Term = uint64(len(m.entries)+1), m.term
	m.entries = append(m.entries, e)
	m.catchUp(m.leader)
}

func (m *model) elect(r *replica) {
	m.leader = r
	m.term++
	m.propose(store.Entry{Kind: store.EntryNoop})
}

func (m *model) append(b batch.Batch) {
	b.SetBaseOffset(m.end)
	b.SetLeaderEpoch(kafkaproto.LeaderEpoch(m.term))
	m.end = b.NextOffset()
	if log := m.leader.log; m.leader.solo {
		_, err := log.Append(b, store.AppendOptions{})
		ok(m.t, errors.Join(err, log.Flush()))
		log.Commit(m.end)
	}
	m.propose(store.Entry{Kind: store.EntryData, Batch: b})
}

func (m *model) produce() {
	pid, n := kafkaproto.ProducerID(max(m.rng.IntN(5)-2, 0)), 1+m.rng.IntN(5)
	var o batch.BuilderOptions
	if pid > 0 {
		o.Transactional, o.Producer = true, &batch.Producer{ID: pid, BaseSequence: m.sequences[pid]}
		m.sequences[pid] += int32(n)
		m.inTxn[pid] = true
	}
	b := batch.NewBuilder(o)
	for i := range kafkaproto.Offset(n) {
		r := batch.Record{Timestamp: m.rng.Int64N(1000), Key: []byte{byte(m.rng.IntN(12))}, Value: []byte("no")}
		if m.rng.IntN(m.rarity) == 0 {
			r.Value = []byte("yes")
			m.matches = append(m.matches, written{offset: m.end + i, timestamp: r.Timestamp, openIn: pid})
		}
		b.Add(r)
	}
	built, err := b.Build()
	ok(m.t, err)
	m.append(built)
}

func (m *model) endTransaction() {
	pid, kind := kafkaproto.ProducerID(1+m.rng.IntN(2)), batch.ControlKind(m.rng.IntN(2))
	if !m.inTxn[pid] {
		return
	}
	m.inTxn[pid] = false
	for i := range m.matches {
		if w := &m.matches[i]; w.openIn == pid {
			w.openIn, w.aborted = 0, kind == batch.Abort
		}
	}
	m.append(batch.Control(kind, 0, pid, 0, 0))
}

// deleteRecords also stands for retention on a cluster, where the leader proposes the same entry.
func (m *model) deleteRecords() {
	start := m.leader.log.StartOffset()
	start += kafkaproto.Offset(m.rng.Int64N(int64(m.end-start) + 1))
	if m.leader.solo {
		ok(m.t, m.leader.log.DeleteRecords(start))
	}
	m.propose(store.Entry{Kind: store.EntryLogStart, Data: journal.LogStartData(start)})
}

// visible returns the matches from an offset on that a consumer of the leader's source would see.
func (m *model) visible(from kafkaproto.Offset, readCommitted bool) []written {
	stored, limit := m.leader.stored(), m.leader.source().limit(readCommitted)
	return slices.DeleteFunc(slices.Clone(m.matches), func(w written) bool {
		return w.offset < from || w.offset >= limit || !stored[w.offset] || readCommitted && w.aborted
	})
}

// start returns the offset after the last deleted committed match, and whether the leader must know it.
func (m *model) start() (start kafkaproto.Offset, required bool) {
	for _, w := range m.matches {
		if w.offset < m.leader.log.StartOffset() && !w.aborted && w.openIn == 0 {
			start = w.offset + 1
		}
	}
	return start, m.leader.informed && !m.leader.config.Compact && !m.deletedOpen
}

// retry repeats a call with budgets of a few batches until it reports that it has finished.
func (m *model) retry(call func(*Budget) bool) {
	m.t.Helper()
	size := 1 + m.rng.IntN(2)*m.rng.IntN(1000)
	for range 1000 {
		b := m.leader.set.Budget()
		b.left = size
		finished := call(b)
		if b.Done(); finished {
			return
		}
	}
	m.t.Fatal("no progress")
}

func (m *model) consume(c *consumer) {
	var got, want []kafkaproto.Offset
	for _, w := range m.visible(c.position, c.committed) {
		want = append(want, w.offset)
	}
	start, required := m.start()
	mustFail := required && c.position < start && (c.position > 0 || m.leader.solo)
	var err error
	m.retry(func(b *Budget) bool {
		var a Answer
		a, err = m.leader.view.Fetch(Query{c.position, c.committed, m.rng.IntN(300), true}, m.leader.source(), b)
		for _, off := range offsetsIn(m.t, a.Records, c.position) {
			got, c.position = append(got, off), off+1
		}
		return err != nil || len(a.Records) == 0 && !a.Unfinished
	})
	switch {
	case errors.Is(err, kerr.OffsetOutOfRange) && max(c.position, c.owed) < start:
		m.seekToEnd(c)
	case err != nil || mustFail || !slices.Equal(got, want):
		m.t.Fatalf("consumer %+v read %v, %v; want %v with start %d", *c, got, err, want, start)
	default:
		if end := m.viewEnd(c.committed); end > max(c.position, start) {
			m.t.Fatalf("consumer %+v has read everything, but the view ends at %d", *c, end)
		}
	}
}

func (m *model) seekToEnd(c *consumer) {
	c.position = m.viewEnd(c.committed)
	c.owed, _ = m.start()
}

func (m *model) viewEnd(readCommitted bool) (end kafkaproto.Offset) {
	m.retry(func(b *Budget) (known bool) {
		var err error
		end, known, err = m.leader.view.End(readCommitted, m.leader.source(), b)
		ok(m.t, err)
		return known
	})
	return end
}

func (m *model) checkOffsets(readCommitted bool) {
	v := m.leader.view
	end, start := m.viewEnd(readCommitted), v.Start()
	want, required := m.start()
	compactedAway := m.leader.solo && m.leader.config.Compact && start < want
	if start != want && (required || start != 0) && !compactedAway {
		m.t.Fatalf("start is %d, want %d; the source starts at %d", start, want, m.leader.log.StartOffset())
	}
	const since = 700
	var first, largest Found
	want = start
	for _, w := range m.visible(0, readCommitted) {
		want = w.offset + 1
		this := Found{Offset: w.offset, Timestamp: w.timestamp, Epoch: m.leader.log.EpochOf(w.offset), Found: true}
		if !first.Found && w.timestamp >= since {
			first = this
		}
		if !largest.Found || w.timestamp > largest.Timestamp {
			largest = this
		}
	}
	if end != want {
		m.t.Fatalf("end is %d, want %d (read_committed: %v)", end, want, readCommitted)
	}
	m.checkTime(first, func(b *Budget) (Found, error) { return v.OffsetForTime(since, readCommitted, m.leader.source(), b) })
	m.checkTime(largest, func(b *Budget) (Found, error) { return v.MaxTimestamp(readCommitted, m.leader.source(), b) })
}

func (m *model) checkTime(want Found, search func(*Budget) (Found, error)) {
	m.retry(func(b *Budget) bool {
		got, err := search(b)
		if !errors.Is(err, ErrUnfinished) && (err != nil || got != want) {
			m.t.Fatalf("search by timestamp found %+v, %v; want %+v", got, err, want)
		}
		return err == nil
	})
}
