package store

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/internal/cleaner"
	"github.com/sluicelog/sluice/log/producer"
)

// modelRecord is a record as it was written, with the state of its transaction.
type modelRecord struct {
	rec
	producer      int // 0: none
	open, aborted bool
}

// compactionModel writes to a compacted log and compares the log with everything it wrote.
type compactionModel struct {
	*restartedLog
	rng         *rand.Rand
	slots, keys int
	written     []modelRecord
	sequence    [3]int32
	inTxn       [3]bool
}

func (m *compactionModel) configure() {
	m.l.Commit(m.l.EndOffset())
	m.s.SetCleaner(CleanerOptions{Enabled: true, DedupeBytes: m.slots * cleaner.SlotBytes})
}

func (m *compactionModel) writeBatch(tombstonesInTen int) {
	o, p := batch.BuilderOptions{}, 0
	if m.rng.IntN(4) == 0 {
		p = 1 + m.rng.IntN(2)
		o.Transactional, o.Producer = true, &batch.Producer{ID: kafkaproto.ProducerID(p), BaseSequence: m.sequence[p]}
		m.inTxn[p] = true
	}
	b := batch.NewBuilder(o)
	for i := range 1 + m.rng.IntN(4) {
		x := rec{
			off: m.l.EndOffset() + kafkaproto.Offset(i), ts: clock.Millis(m.clk.Now()),
			key: fmt.Sprint("k", m.rng.IntN(m.keys)), null: m.rng.IntN(10) < tombstonesInTen,
		}
		var value []byte
		if !x.null {
			x.val = fmt.Sprint("v", x.off)
			value = []byte(x.val)
		}
		b.Add(batch.Record{Timestamp: x.ts, Key: []byte(x.key), Value: value})
		m.written = append(m.written, modelRecord{rec: x, producer: p, open: p > 0})
		m.sequence[p]++
	}
	appendTo(m.t, m.l, must(b.Build()))
}

func (m *compactionModel) endTxn(p int) {
	if !m.inTxn[p] {
		return
	}
	kind := batch.ControlKind(m.rng.IntN(2))
	marker := batch.Control(kind, 0, kafkaproto.ProducerID(p), 0, clock.Millis(m.clk.Now()))
	must(m.l.Append(marker, AppendOptions{Producer: producer.CheckOptions{Origin: producer.Coordinator}}))
	for i := range m.written {
		if x := &m.written[i]; x.producer == p && x.open {
			x.open, x.aborted = false, kind == batch.Abort
		}
	}
	m.inTxn[p] = false
}

func (m *compactionModel) check() {
	start, stored := m.l.StartOffset(), map[kafkaproto.Offset]rec{}
	for _, x := range readAll(m.t, m.l, start) {
		stored[x.off] = x
	}
	youngAfter := clock.Millis(m.clk.Now().Add(-m.cfg.MinCompactionLag))
	want, have := map[string]rec{}, map[string]rec{}
	for _, x := range m.written {
		got, ok := stored[x.off]
		switch {
		case x.off < start || x.aborted:
		case ok && got != x.rec:
			m.t.Fatalf("%+v became %+v", x, got)
		case !ok && (x.open || x.ts > youngAfter):
			m.t.Fatalf("the open or young record %+v was removed", x)
		case !x.open:
			if want[x.key] = x.rec; ok {
				have[x.key] = got
			}
		}
	}
	for key, w := range want {
		if h, ok := have[key]; h != w && (ok || !w.null) {
			m.t.Fatalf("key %s is %+v, want %+v", key, h, w)
		}
	}
	if m.l.clean.Failed || m.l.Offline() != nil {
		m.t.Fatal("the log has failed:", m.l.Offline())
	}
}

// checkAborted requires an entry in the aborted list for each abort marker until its delete horizon, because a reader
// may still hold the data that compaction has removed. An entry without its marker would hide the producer's later records.
func (m *compactionModel) checkAborted() {
	for _, seg := range m.l.list.Local() {
		listed := map[kafkaproto.Offset]bool{}
		for _, a := range must(seg.Aborted()) {
			listed[a.LastOffset] = true
		}
		must(seg.ScanFrom(0, func(b batch.Batch, _ int64) error {
			if !b.IsControl() || b.Count() == 0 || must(b.Marker()).Kind != batch.Abort {
				return nil
			}
			if horizon, has := b.DeleteHorizon(); !listed[b.BaseOffset()] && (!has || horizon > clock.Millis(m.clk.Now())) {
				m.t.Fatalf("the abort marker at %d is not listed", b.BaseOffset())
			}
			delete(listed, b.BaseOffset())
			return nil
		}))
		if len(listed) > 0 {
			m.t.Fatalf("listed abort markers are missing: %v", listed)
		}
	}
}

func (m *compactionModel) pass() bool {
	cleaned := m.s.cleaner.CleanFilthiest()
	if cleaned {
		m.check()
		m.checkAborted()
	}
	return cleaned
}

func (m *compactionModel) drain() {
	for n := 0; m.pass(); n++ {
		if n > 150 {
			m.t.Fatal("the cleaner makes no progress")
		}
	}
}

func (m *compactionModel) step() {
	switch n := m.rng.IntN(19); {
	case n < 7:
		tombstonesInTen := m.rng.IntN(10)
		for range 1 + m.rng.IntN(12) {
			if m.writeBatch(tombstonesInTen); m.rng.IntN(3) == 0 {
				m.endTxn(1 + m.rng.IntN(2))
			}
		}
		commitAll(m.t, m.l)
	case n < 10:
		m.clk.Advance(time.Duration(m.rng.IntN(50)) * time.Minute)
	case n < 13:
		m.pass()
	case n < 15:
		m.drain()
	case n < 17:
		m.reopen(-1)
		m.configure()
	case n < 18:
		m.reopen(m.rng.Int64N(int64(m.l.EndOffset()) + 20))
		m.configure()
	default:
		start := m.l.StartOffset()
		stable := max(0, int64(m.l.LastStable(m.l.HighWatermark())-start))
		noError(m.t, m.l.DeleteRecords(start+kafkaproto.Offset(m.rng.Int64N(stable/2+1))))
	}
	settle(m.s)
}

// TestCompactionWithAnyCheckpoint mixes passes with restarts, wrong checkpoints, small maps and transactions.
// Each key keeps its latest state, and the cleaner comes to rest.
func TestCompactionWithAnyCheckpoint(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 9))
			m := &compactionModel{restartedLog: newRestartedLog(t), rng: rng, keys: 10 + rng.IntN(200)}
			m.slots = []int{16 + rng.IntN(30), 5000}[rng.IntN(2)]
			m.cfg.MinCleanableRatio = []float64{-1, 0.5, 0.9}[rng.IntN(3)]
			m.cfg.MinCompactionLag = time.Duration(rng.IntN(2)) * 2 * time.Hour
			m.cfg.MaxCompactionLag = time.Duration(rng.IntN(2)) * 5 * time.Hour
			m.l.SetConfig(m.cfg)
			m.configure()
			for range 50 {
				m.step()
			}
			m.endTxn(1)
			m.endTxn(2)
			commitAll(t, m.l)
			for range 7 {
				settle(m.s)
				m.drain()
				m.clk.Advance(3 * time.Hour)
			}
			if m.pass() {
				t.Error("an idle log is still rewritten")
			}
		})
	}
}
