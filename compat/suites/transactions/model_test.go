package transactions

import (
	"math/rand/v2"
)

// model is a broker that does all right, and clients that use it one at a time.
type model struct {
	rng  *rand.Rand
	now  int64
	h    *History
	logs map[Place][]slot
	// Of the writers and the copier: the transaction that is open, and how many there were.
	open   map[int32]*Txn
	number map[int32]int64
	done   map[*Txn]bool // committed
	at     map[*Session]int
	read   map[int32]map[Place]*Session
	copied map[Place]int // up to where, in the log's slots
	closed map[Place]int // below that no transaction is open
}

// slot is one offset: a record or, without a transaction, a marker.
type slot struct {
	entry Entry
	txn   *Txn
	ended bool
}

const (
	copier  int32 = 100
	writers int32 = 3
	places  int32 = 2
)

func in(p int32) Place  { return Place{Topic: "in", Partition: p} }
func out(p int32) Place { return Place{Topic: "out", Partition: p} }

func (m *model) tick() int64 { m.now++; return m.now }

// good makes a history that breaks no rule.
func good(seed uint64) *History {
	m := &model{rng: rand.New(rand.NewPCG(seed, 9)), h: &History{Final: map[Place][]Entry{}, Copies: map[Place]Place{}},
		logs: map[Place][]slot{}, open: map[int32]*Txn{}, number: map[int32]int64{}, done: map[*Txn]bool{},
		at: map[*Session]int{}, read: map[int32]map[Place]*Session{}, copied: map[Place]int{}, closed: map[Place]int{}}
	for p := range places {
		m.h.Copies[in(p)] = out(p)
	}
	for range 400 {
		m.step(int32(m.rng.IntN(int(writers))))
		if m.rng.IntN(8) == 0 {
			m.copy(in(int32(m.rng.IntN(int(places)))), m.rng.IntN(4) > 0)
		}
		m.audit()
	}
	for w := range writers {
		if t := m.open[w]; t != nil {
			m.end(t, true)
		}
	}
	for p := range places {
		for m.copied[in(p)] < len(m.logs[in(p)]) {
			m.copy(in(p), true)
		}
	}
	for p, log := range m.logs {
		for _, s := range log {
			if m.done[s.txn] {
				m.h.Final[p] = append(m.h.Final[p], s.entry)
			}
		}
	}
	return m.h
}

func (m *model) begin(w int32) *Txn {
	t := &Txn{Writer: w, Number: m.number[w]}
	m.number[w]++
	m.open[w] = t
	m.h.Txns = append(m.h.Txns, t)
	return t
}

// step is one of a writer's: it sends, polls or ends.
func (m *model) step(w int32) {
	t := m.open[w]
	if t == nil {
		t = m.begin(w)
	}
	p := in(int32(m.rng.IntN(int(places))))
	switch n := m.rng.IntN(8); {
	case n < 5:
		m.send(t, p, nobodys)
	case n == 5:
		m.poll(t, p)
	default:
		m.end(t, m.rng.IntN(4) > 0)
	}
}

func (m *model) send(t *Txn, p Place, of ID) {
	w := Write{Place: p, Index: len(t.Writes), Of: of, Offset: int64(len(m.logs[p])), Start: m.tick()}
	m.logs[p] = append(m.logs[p], slot{entry: Entry{Offset: w.Offset, ID: ID{t.Writer, t.Number, w.Index}, Of: of}, txn: t})
	w.End = m.tick()
	t.Writes = append(t.Writes, w)
}

// stable is the index of the first slot of an open transaction.
func (m *model) stable(p Place) int {
	i := m.closed[p]
	for i < len(m.logs[p]) && (m.logs[p][i].txn == nil || m.logs[p][i].ended) {
		i++
	}
	m.closed[p] = i
	return i
}

func (m *model) poll(t *Txn, p Place) {
	if m.read[t.Writer] == nil {
		m.read[t.Writer] = map[Place]*Session{}
	}
	s := m.read[t.Writer][p]
	if s == nil {
		s = &Session{Place: p}
		m.read[t.Writer][p] = s
		m.h.Sessions = append(m.h.Sessions, s)
	}
	for ; m.at[s] < m.stable(p); m.at[s]++ {
		if x := m.logs[p][m.at[s]]; m.done[x.txn] {
			e := x.entry
			e.At = m.tick()
			s.Entries = append(s.Entries, e)
			t.Reads = append(t.Reads, e.ID)
		}
	}
}

func (m *model) end(t *Txn, commit bool) {
	asked := commit || m.rng.IntN(3) == 0 // and was told that it did not come to it, or nothing
	if asked {
		t.Asked = m.tick()
	}
	m.done[t] = commit
	t.Committed = commit && m.rng.IntN(10) > 0
	touched := map[Place]bool{}
	for _, w := range t.Writes {
		if !touched[w.Place] {
			touched[w.Place] = true
			m.logs[w.Place] = append(m.logs[w.Place], slot{ended: true})
		}
		m.logs[w.Place][w.Offset].ended = true
	}
	delete(m.open, t.Writer)
}

// copy is a transaction of the copier.
func (m *model) copy(p Place, commit bool) {
	t, from := m.begin(copier), m.copied[p]
	to := min(m.stable(p), from+5)
	for _, s := range m.logs[p][from:to] {
		if m.done[s.txn] {
			t.Reads = append(t.Reads, s.entry.ID)
			m.send(t, m.h.Copies[p], s.entry.ID)
		}
	}
	m.end(t, commit)
	if commit {
		m.copied[p] = to
	}
}

func (m *model) audit() {
	for p := range places {
		start := m.tick()
		m.h.Stable = append(m.h.Stable, Answer{in(p), int64(m.stable(in(p))), start, m.tick()})
		m.h.Latest = append(m.h.Latest, Answer{in(p), int64(len(m.logs[in(p)])), start, m.tick()})
	}
}
