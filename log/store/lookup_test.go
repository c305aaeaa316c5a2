package store

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/vfs"
)

// askedLog is a log that is written to, compacted, cut and restarted at random, and asked for keys. What
// is right is what a consumer sees that reads it all and filters.
type askedLog struct {
	t    *testing.T
	fs   *vfs.PowerFS
	clk  *clock.Manual
	cfg  Config
	s    *Store
	l    *Log
	seq  map[kafkaproto.ProducerID]int32
	open map[kafkaproto.ProducerID]bool // with a transaction
	// aborted are ranges of offsets, by producer.
	aborted map[kafkaproto.ProducerID][]ask.Range
	began   map[kafkaproto.ProducerID]kafkaproto.Offset
}

func (m *askedLog) start() {
	o := testOptions(m.t, m.fs, m.clk)
	o.knobs.keysByHand = true
	o.Keys = KeyOptions{BytesPerSec: -1, Memory: 2000, part: 500}
	m.s = openStore(m.t, o)
	m.l = openLog(m.t, m.s, 1, m.cfg)
}

var askedKeys = []string{"a", "b", "c", "", "rare"}

func (m *askedLog) append(t *rapid.T) {
	o := batch.BuilderOptions{Codec: batch.Codec(rapid.IntRange(0, 4).Draw(t, "codec"))}
	pid := kafkaproto.ProducerID(rapid.IntRange(0, 3).Draw(t, "producer"))
	if pid > 0 {
		o.Producer, o.Transactional = &batch.Producer{ID: pid, BaseSequence: m.seq[pid]}, true
	}
	b := batch.NewBuilder(o)
	ts := clock.Millis(m.clk.Now())
	for range rapid.IntRange(1, 6).Draw(t, "records") {
		r := batch.Record{Timestamp: ts + int64(rapid.IntRange(-5, 5).Draw(t, "timestamp"))}
		r.Key = []byte(rapid.SampledFrom(askedKeys).Draw(t, "key"))
		if !m.cfg.Compact && rapid.IntRange(0, 9).Draw(t, "null key") == 0 {
			r.Key = nil
		}
		if rapid.IntRange(0, 9).Draw(t, "tombstone") > 0 {
			r.Value = fmt.Appendf(nil, "%s at %d", r.Key, int(m.l.EndOffset())+b.Len())
		}
		for range rapid.IntRange(0, 2).Draw(t, "headers") {
			r.Headers = append(r.Headers, batch.RecordHeader{Key: "h", Value: []byte(rapid.SampledFrom(askedKeys).Draw(t, "header"))})
		}
		b.Add(r)
	}
	a := appendTo(m.t, m.l, must(b.Build()))
	if pid > 0 {
		m.seq[pid] += int32(a.End - a.BaseOffset)
		if !m.open[pid] {
			m.open[pid], m.began[pid] = true, a.BaseOffset
		}
	}
	m.clk.Advance(time.Millisecond)
}

func (m *askedLog) end(t *rapid.T) {
	pid := kafkaproto.ProducerID(rapid.IntRange(1, 3).Draw(t, "producer"))
	if !m.open[pid] {
		return
	}
	kind := rapid.SampledFrom([]batch.ControlKind{batch.Commit, batch.Abort}).Draw(t, "end")
	a := mark(m.t, m.l, kind, pid)
	if kind == batch.Abort {
		m.aborted[pid] = append(m.aborted[pid], ask.Range{From: m.began[pid], To: a.End})
	}
	m.open[pid] = false
}

func (m *askedLog) unreadable(t *rapid.T) {
	names := []string{"garbage", "torn gzip", "torn last record"}
	appendTo(m.t, m.l, unreadable(clock.Millis(m.clk.Now()))[rapid.SampledFrom(names).Draw(t, "what")])
}

// seen is what a consumer reads, and which batches it cannot.
type seen struct {
	r       batch.Record
	aborted bool
}

func (m *askedLog) consume() (all []seen, unread []ask.Range) {
	off, end := m.l.StartOffset(), m.l.HighWatermark()
	for off < end {
		r := must(m.l.Read(off, 1<<20, end, true))
		if r.Len == 0 {
			break
		}
		buf := make([]byte, r.Len)
		must(r.File.ReadAt(buf, r.Pos))
		next := r.Next
		r.Release()
		must(batch.Scan(buf, func(_ int, b batch.Batch) (bool, error) {
			if b.IsControl() {
				return true, nil
			}
			var got []seen
			err := b.Each(1<<20, func(r *batch.Record) (bool, error) {
				s := seen{r: batch.Record{Offset: r.Offset, Timestamp: r.Timestamp, Key: slices.Clone(r.Key), Value: slices.Clone(r.Value)}}
				for _, h := range r.Headers {
					s.r.Headers = append(s.r.Headers, batch.RecordHeader{Key: h.Key, Value: slices.Clone(h.Value)})
				}
				for _, a := range m.aborted[b.ProducerID()] {
					s.aborted = s.aborted || r.Offset >= a.From && r.Offset < a.To
				}
				if r.Offset >= m.l.StartOffset() {
					got = append(got, s)
				}
				return true, nil
			})
			if err != nil {
				unread, got = append(unread, ask.Range{From: b.BaseOffset(), To: b.NextOffset()}), nil
			}
			all = append(all, got...)
			return true, nil
		}))
		off = next
	}
	return all, unread
}

func (m *askedLog) question(t *rapid.T) lookup.Question {
	q := lookup.Question{
		Field: rapid.SampledFrom([]keyindex.Field{keyindex.Key, "header:h", "header:none"}).Draw(t, "field"),
		Value: []byte(rapid.SampledFrom(append([]string{"absent"}, askedKeys...)).Draw(t, "value")),
		Limit: rapid.IntRange(1, 8).Draw(t, "limit"), MaxBytes: rapid.IntRange(1, 200).Draw(t, "max bytes"),
		Uncommitted: rapid.Bool().Draw(t, "uncommitted"),
		Stop:        func() bool { return rapid.IntRange(0, 9).Draw(t, "stop") == 0 },
	}
	if rapid.Bool().Draw(t, "window") {
		end := int(m.l.EndOffset())
		q.From = kafkaproto.Offset(rapid.IntRange(0, end).Draw(t, "from"))
		q.To = kafkaproto.Offset(rapid.IntRange(0, end+1).Draw(t, "to"))
	}
	if rapid.Bool().Draw(t, "times") {
		now := clock.Millis(m.clk.Now())
		q.FromMs = now - int64(rapid.IntRange(0, 60).Draw(t, "from time"))
		q.ToMs = now - int64(rapid.IntRange(0, 30).Draw(t, "to time"))
	}
	return q
}

// ask compares the pages of one question with what a consumer would have found.
func (m *askedLog) ask(t *rapid.T) {
	q := m.question(t)
	all, unread := m.consume()
	hw := m.l.HighWatermark()
	limit := hw
	if !q.Uncommitted {
		limit = m.l.LastStable(hw)
	}
	if q.To > 0 {
		limit = min(limit, q.To)
	}
	from := max(m.l.StartOffset(), q.From)
	var want []seen
	undecided, aborted := false, false // a record that readers do not see yet, or will never
	for _, s := range slices.Backward(all) {
		if s.r.Offset < from || !q.Field.Has(&s.r, q.Value) ||
			q.FromMs != 0 && s.r.Timestamp < q.FromMs || q.ToMs != 0 && s.r.Timestamp >= q.ToMs {
			continue
		}
		switch {
		case s.r.Offset < limit:
			if q.Uncommitted || !s.aborted {
				want = append(want, s)
			}
		case q.To == 0 || s.r.Offset < q.To:
			undecided, aborted = undecided || !s.aborted, aborted || s.aborted
		}
	}
	for _, u := range unread { // may hold the record too
		if first := max(u.From, from, limit); first < u.To && (q.To == 0 || first < q.To) {
			// A search from a timestamp may skip the whole segment, and then either result is right.
			undecided, aborted = undecided || q.FromMs == 0, aborted || q.FromMs != 0 && !undecided
		}
	}
	stopped, stop := false, q.Stop
	q.Stop = func() bool {
		now := stop()
		stopped = stopped || now
		return now
	}
	var got []ask.Record
	var covered []ask.Range
	skipped := map[kafkaproto.Offset]bool{}
	for pages := 0; ; pages++ {
		f, err := m.l.FindRecords(hw, q)
		if err != nil {
			t.Fatal(err)
		}
		if len(f.Records) > q.Limit || f.HighWatermark != hw || f.LogStart != m.l.StartOffset() {
			t.Fatalf("%+v", f)
		}
		if q.Below == 0 && undecided != (f.Undecided != nil) && !stopped && !aborted {
			t.Fatalf("undecided: %v, want %v", f.Undecided, undecided)
		}
		got = append(got, f.Records...)
		for _, r := range slices.Concat(f.Indexed, f.Scanned) {
			covered = ask.AddRange(covered, r)
		}
		for _, s := range f.Skipped {
			skipped[s.From] = true
		}
		if f.Below == 0 {
			break
		}
		if q.Below > 0 && f.Below >= q.Below && len(f.Skipped) == 0 || pages > 10*int(hw) {
			t.Fatalf("no way forward: below %d after below %d", f.Below, q.Below)
		}
		q.Below = f.Below
	}
	m.compare(t, got, want)
	if from < limit && !slices.Equal(covered, []ask.Range{{From: from, To: limit}}) {
		t.Fatalf("covered %v of [%d, %d)", covered, from, limit)
	}
	for _, u := range unread {
		pruned := q.FromMs > 0 // by segment, where all is older
		if max(u.From, from) < min(u.To, limit) && !skipped[max(u.From, from)] && !pruned {
			t.Fatalf("batch %v cannot be read, and nobody says so: %v", u, skipped)
		}
	}
}

func (m *askedLog) compare(t *rapid.T, got []ask.Record, want []seen) {
	if len(got) != len(want) {
		t.Fatalf("%d records, want %d: %+v\n%+v", len(got), len(want), got, want)
	}
	for i, w := range want {
		g := &got[i]
		if g.ID.Offset != w.r.Offset || string(g.Key) != string(w.r.Key) || string(g.Value) != string(w.r.Value) ||
			g.Tombstone() != (w.r.Value == nil) || g.Timestamp != w.r.Timestamp || len(g.Headers) != len(w.r.Headers) {
			t.Fatalf("record %d is %+v, want %+v", i, g, w.r)
		}
		at, err := m.l.RecordAt(m.l.HighWatermark(), g.ID.Offset, true, false)
		if err != nil || len(at.Records) != 1 || at.Records[0].Location != g.Location {
			t.Fatalf("by its offset it is %+v, %v", at, err)
		}
		m.locate(t, g)
	}
}

// locate reads the record from where the answer says that it lies.
func (m *askedLog) locate(t *rapid.T, r *ask.Record) {
	raw := must(vfs.ReadFile(m.fs, m.l.Dir()+"/"+r.Location.Segment, 1<<30))
	b := must(batch.First(raw[r.Location.Position:]))
	n := 0
	_ = b.Each(1<<20, func(found *batch.Record) (bool, error) {
		if n == r.Location.Index && (found.Offset != r.ID.Offset || len(b) != r.Location.BatchBytes) {
			t.Fatalf("at %+v is offset %d, want %d", r.Location, found.Offset, r.ID.Offset)
		}
		n++
		return true, nil
	})
}

// absent asks for offsets at which there is nothing.
func (m *askedLog) absent(t *rapid.T) {
	all, unread := m.consume()
	there := map[kafkaproto.Offset]bool{}
	for _, s := range all {
		there[s.r.Offset] = !s.aborted && s.r.Offset < m.l.LastStable(m.l.HighWatermark())
	}
	off := kafkaproto.Offset(rapid.IntRange(0, int(m.l.EndOffset())+2).Draw(t, "offset"))
	f, err := m.l.RecordAt(m.l.HighWatermark(), off, false, true)
	if err != nil {
		t.Fatal(err)
	}
	bad := slices.ContainsFunc(unread, func(r ask.Range) bool { return off >= r.From && off < r.To })
	if there[off] != (len(f.Records) == 1) || !there[off] && f.Note == "" && !bad {
		t.Fatalf("offset %d (there: %v, unreadable: %v): %+v", off, there[off], bad, f)
	}
}

func (m *askedLog) reopen(t *rapid.T) {
	commitAll(m.t, m.l)
	how := rapid.SampledFrom(restarts[:3]).Draw(t, "restart")
	m.fs = how.do(m.t, m.s, m.fs)
	m.start()
	m.l.Commit(m.l.EndOffset())
}

func (m *askedLog) commit(*rapid.T) {
	commitAll(m.t, m.l)
	settle(m.s)
}

// index has the keyer do some of its work.
func (m *askedLog) index(t *rapid.T) {
	for range rapid.IntRange(1, 5).Draw(t, "passes") {
		m.s.keyer.Pass()
	}
}

// indexed has the keyer do all its work: then no lookup reads records one by one.
func (m *askedLog) indexed(t *rapid.T) {
	m.commit(t)
	m.s.keyer.Pass()
	settle(m.s) // what was rolled to make room is sealed
	commitAll(m.t, m.l)
	settle(m.s)
	for m.s.keyer.Pass() == 0 {
	}
	if len(m.cfg.Keys) == 0 {
		eachFile(m.t, m.fs, ".keyindex", func(name string) { t.Fatalf("%s is there, and nobody asks for it", name) })
		return
	}
	// Damage is found by the first that comes across it; then the index is made again.
	for tries := 0; ; tries++ {
		var scanned []ask.Range
		for _, f := range m.cfg.Keys {
			for _, key := range askedKeys {
				q := lookup.Question{Field: f, Value: []byte(key), Limit: 1000, MaxBytes: 1 << 20}
				scanned = append(scanned, must(m.l.FindRecords(m.l.HighWatermark(), q)).Scanned...)
			}
		}
		if len(scanned) == 0 {
			return
		}
		if tries == 10 {
			t.Fatalf("%v are read one by one, and nobody makes their indexes", scanned)
		}
		for m.s.keyer.Pass() == 0 {
		}
	}
}

// clean compacts, and the new segments have indexes at once.
func (m *askedLog) clean(t *rapid.T) {
	if !m.s.cleaner.CleanFilthiest() {
		return
	}
	for _, seg := range m.l.list.Local() {
		if seg.NextOffset() > m.l.clean.PassEnd || seg.Size() == 0 || len(m.cfg.Keys) == 0 {
			continue
		}
		if k := must(seg.KeyIndex()); k == nil || !k.Has(m.cfg.Keys...) {
			t.Fatalf("segment %d was cleaned and has no key index", seg.BaseOffset())
		}
	}
}

// damage hurts the key indexes on disk.
func (m *askedLog) damage(t *rapid.T) {
	eachFile(m.t, m.fs, ".keyindex", func(name string) {
		b := must(vfs.ReadFile(m.fs, name, 1<<20))
		if len(b) == 0 {
			return
		}
		switch rapid.IntRange(0, 4).Draw(t, "damage") {
		case 0:
			b[rapid.IntRange(0, len(b)-1).Draw(t, "byte")] ^= 0x10
		case 1:
			b = b[:rapid.IntRange(0, len(b)-1).Draw(t, "cut")]
		case 2:
			if err := m.fs.Remove(name); err != nil {
				t.Fatal(err)
			}
			return
		default:
			return
		}
		f := must(vfs.Create(m.fs, name)) // in place: it may be open
		must(f.WriteAt(b, 0))
		_ = f.Close()
	})
}

func (m *askedLog) configure(t *rapid.T) {
	m.cfg.Keys = anyKeys(t)
	m.l.SetConfig(m.cfg)
}

func anyKeys(t *rapid.T) []keyindex.Field {
	return rapid.SampledFrom([][]keyindex.Field{nil, {keyindex.Key}, {"header:h", keyindex.Key}}).Draw(t, "keys")
}

// TestLookups asks a log for keys and offsets whatever happens to it.
func TestLookups(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		m := &askedLog{
			t: t, fs: vfs.PowerLoss(rapid.Uint64().Draw(rt, "seed")), clk: clock.NewManual(testStart),
			seq: map[kafkaproto.ProducerID]int32{}, open: map[kafkaproto.ProducerID]bool{},
			aborted: map[kafkaproto.ProducerID][]ask.Range{}, began: map[kafkaproto.ProducerID]kafkaproto.Offset{},
			cfg: Config{
				SegmentBytes: rapid.IntRange(300, 3000).Draw(rt, "segment bytes"), IndexInterval: rapid.IntRange(1, 500).Draw(rt, "interval"),
				Keys: anyKeys(rt), Strict: true, Compact: rapid.Bool().Draw(rt, "compact"), MinCleanableRatio: -1,
			},
		}
		m.start()
		rt.Repeat(map[string]func(*rapid.T){
			"append": m.append, "append2": m.append, "append3": m.append, "append4": m.append,
			"end": m.end, "unreadable": m.unreadable, "commit": m.commit, "reopen": m.reopen,
			"ask": m.ask, "ask2": m.ask, "ask3": m.ask, "absent": m.absent,
			"index": m.index, "index2": m.index, "indexed": m.indexed, "damage": m.damage, "configure": m.configure,
			"clean": m.clean,
			"delete": func(t *rapid.T) {
				to := kafkaproto.Offset(rapid.IntRange(0, int(m.l.HighWatermark())).Draw(t, "to"))
				if err := m.l.DeleteRecords(to); err != nil {
					t.Fatal(err)
				}
				settle(m.s)
			},
		})
		closeStore(t, m.s)
	})
}

// RecordAt looks for the record at an offset below the high watermark hw.
func (l *Log) RecordAt(hw, off kafkaproto.Offset, uncommitted, noValue bool) (ask.Found, error) {
	q := lookup.Question{At: &off, Uncommitted: uncommitted, NoValues: noValue}
	return l.lookup(func(r lookup.Log) (ask.Found, error) { return lookup.Find(r, q) }, hw)
}
