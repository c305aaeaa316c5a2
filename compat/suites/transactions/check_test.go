package transactions

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestCheckAcceptsGoodHistories(t *testing.T) {
	for seed := range uint64(200) {
		if found := Check(good(seed)); len(found) > 0 {
			t.Fatalf("seed %d: %v", seed, found[0])
		}
	}
}

// damaged is a good history that is about to be damaged.
type damaged struct {
	*History
	rng *rand.Rand
}

// some gives a transaction of a writer's for which ok holds.
func (h damaged) some(ok func(*Txn) bool) *Txn {
	for _, i := range h.rng.Perm(len(h.Txns)) {
		if t := h.Txns[i]; t.Writer != copier && len(t.Writes) > 0 && ok(t) {
			return t
		}
	}
	panic("the model makes no such transaction")
}

func (h damaged) visible(t *Txn) bool {
	return slices.ContainsFunc(h.Final[t.Writes[0].Place], func(e Entry) bool { return e.ID == ID{t.Writer, t.Number, 0} })
}

func (h damaged) committed() *Txn {
	return h.some(func(t *Txn) bool { return t.Committed && len(t.Writes) > 1 })
}

func (h damaged) aborted() *Txn { return h.some(func(t *Txn) bool { return t.Asked == 0 }) }

// drop takes a record out of what is committed at the end.
func (h damaged) drop(t *Txn, w Write) {
	h.Final[w.Place] = slices.DeleteFunc(h.Final[w.Place], func(e Entry) bool { return e.ID == ID{t.Writer, t.Number, w.Index} })
}

// add puts an entry into a log where it belongs by its offset.
func add(log []Entry, e Entry) []Entry {
	i, _ := slices.BinarySearchFunc(log, e.Offset, func(x Entry, at int64) int { return int(x.Offset - at) })
	return slices.Insert(slices.Clone(log), i, e)
}

func entryOf(t *Txn, w Write) Entry {
	return Entry{Offset: w.Offset, ID: ID{t.Writer, t.Number, w.Index}, Of: w.Of}
}

// session is one that has seen something.
func (h damaged) session() *Session {
	for _, i := range h.rng.Perm(len(h.Sessions)) {
		if len(h.Sessions[i].Entries) > 5 {
			return h.Sessions[i]
		}
	}
	panic("the model makes no such session")
}

var mutations = []struct {
	name, rule string
	damage     func(h damaged)
}{
	{"what was aborted is there", "aborted read", func(h damaged) {
		t := h.aborted()
		for _, w := range t.Writes {
			h.Final[w.Place] = add(h.Final[w.Place], entryOf(t, w))
		}
	}},
	{"a reader was shown what was aborted", "aborted read", func(h damaged) {
		t, s := h.aborted(), h.session()
		w := t.Writes[0]
		w.Place = s.Place
		t.Writes[0] = w
		s.Entries = add(s.Entries, entryOf(t, w))
	}},
	{"a reader was shown what was open", "early read", func(h damaged) { h.session().Entries[2].At = 1 }},
	{"a transaction is gone", "lost", func(h damaged) {
		t := h.committed()
		for _, w := range t.Writes {
			h.drop(t, w)
		}
	}},
	{"a committed record is gone", "lost", func(h damaged) {
		t := h.committed()
		h.drop(t, t.Writes[h.rng.IntN(len(t.Writes))])
	}},
	{"half of a transaction is there", "torn", func(h damaged) {
		t := h.committed()
		t.Committed = false
		h.drop(t, t.Writes[h.rng.IntN(len(t.Writes))])
	}},
	{"half of an aborted transaction is there", "torn", func(h damaged) {
		t := h.some(func(t *Txn) bool { return t.Asked > 0 && !h.visible(t) && len(t.Writes) > 1 })
		h.Final[t.Writes[0].Place] = add(h.Final[t.Writes[0].Place], entryOf(t, t.Writes[0]))
	}},
	{"a retry was stored again", "duplicated", func(h damaged) {
		log := h.Final[in(0)]
		e := log[h.rng.IntN(len(log))]
		e.Offset = log[len(log)-1].Offset + 1
		h.Final[in(0)] = append(log, e)
	}},
	{"an offset is used twice", "inconsistent", func(h damaged) {
		log := h.Final[in(0)]
		i := 1 + h.rng.IntN(len(log)-1)
		log[i].Offset = log[i-1].Offset
	}},
	{"a record lies elsewhere", "moved", func(h damaged) { log := h.Final[in(1)]; log[len(log)-1].Offset++ }},
	{"bytes that are no record of ours", "invented", func(h damaged) { h.Final[in(1)][3].Alien = "torn" }},
	{"a record that nobody sent", "invented", func(h damaged) { h.Final[in(1)][3].Txn = 1 << 40 }},
	{"two records of a writer changed places", "reordered", func(h damaged) {
		log := h.Final[in(0)]
		i := h.rng.IntN(len(log) / 2)
		j := i + 1
		for log[j].Writer != log[i].Writer {
			j++
		}
		log[i].ID, log[j].ID = log[j].ID, log[i].ID
	}},
	{"a later record got the lower offset", "late", func(h damaged) {
		w := &h.committed().Writes[0]
		w.Start, w.End = 1<<40, 1<<40+1
	}},
	{"a reader skipped a record", "skipped", func(h damaged) {
		s := h.session()
		s.Entries = slices.Delete(s.Entries, 2, 3)
	}},
	{"a reader got a record twice", "skipped", func(h damaged) {
		s := h.session()
		s.Entries = slices.Insert(s.Entries, 2, s.Entries[2])
	}},
	{"a reader was shown another record", "unseen", func(h damaged) {
		s, t := h.session(), h.some(func(t *Txn) bool { return t.Asked > 0 && !h.visible(t) })
		s.Entries[2].ID = ID{t.Writer, t.Number, 0}
	}},
	{"the last record was not copied", "not copied", func(h damaged) {
		log := h.Final[out(0)]
		h.Final[out(0)] = log[:len(log)-1]
	}},
	{"a record was copied twice", "miscopied", func(h damaged) {
		log := h.Final[out(1)]
		w := Write{Place: out(1), Of: log[len(log)/2].Of, Offset: log[len(log)-1].Offset + 9, Start: 1 << 40, End: 1<<40 + 1}
		t := &Txn{Writer: copier, Number: 1 << 30, Asked: 1, Committed: true, Writes: []Write{w}}
		h.Txns = append(h.Txns, t)
		h.Final[out(1)] = append(log, entryOf(t, w))
	}},
	{"the latest offset went back", "end back", func(h damaged) { h.Latest[len(h.Latest)-1].Offset -= 5 }},
	{"the last stable offset went back", "stable back", func(h damaged) { h.Stable[len(h.Stable)-1].Offset = 0 }},
	{"two transactions have read each other's", "circle", func(h damaged) {
		a := h.committed()
		b := h.some(func(t *Txn) bool { return t.Committed && t.Writer != a.Writer })
		a.Reads = append(a.Reads, ID{b.Writer, b.Number, 0})
		b.Reads = append(b.Reads, ID{a.Writer, a.Number, 0})
	}},
	{"a transaction has hung", "open too long", func(h damaged) { h.Overdue = append(h.Overdue, "x") }},
}

// TestCheckFindsEveryMutation damages many good histories in each way; all must be found, under the rule that
// names the damage.
func TestCheckFindsEveryMutation(t *testing.T) {
	for _, m := range mutations {
		t.Run(m.name, func(t *testing.T) {
			for seed := range uint64(10) {
				h := good(seed)
				m.damage(damaged{h, rand.New(rand.NewPCG(seed, 5))})
				found := Check(h)
				if !slices.ContainsFunc(found, func(v Violation) bool { return v.Rule == m.rule }) {
					t.Fatalf("seed %d: no %q in %v", seed, m.rule, found[:min(len(found), 10)])
				}
			}
		})
	}
}

func TestComponents(t *testing.T) {
	found := components([][]int{{1}, {2, 3}, {0}, {4}, {5}, {4, 6}, {}})
	for _, c := range found {
		slices.Sort(c)
	}
	if len(found) != 2 || !slices.Equal(found[0], []int{4, 5}) || !slices.Equal(found[1], []int{0, 1, 2}) {
		t.Fatal(found)
	}
}

func TestRecordsNameThemselves(t *testing.T) {
	p, id, of := Place{Topic: "t", Partition: 3}, ID{4, 17, 2}, ID{1, 2, 3}
	value := encode(p, id, of, 60)
	if e := decode(p, 9, value); e != (Entry{Offset: 9, ID: id, Of: of}) {
		t.Fatalf("%+v", e)
	}
	for name, damaged := range map[string][]byte{
		"cut": value[:4], "flipped": append(slices.Clone(value[:50]), append([]byte{'!'}, value[51:]...)...), "empty": nil,
	} {
		if e := decode(p, 9, damaged); e.Alien == "" {
			t.Errorf("%s: taken for %+v", name, e)
		}
	}
	if e := decode(Place{Topic: "t", Partition: 4}, 9, value); e.Alien == "" {
		t.Error("a record of another partition is taken for one of this")
	}
}
