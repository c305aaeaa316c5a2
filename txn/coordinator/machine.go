package coordinator

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Config is what the operator may set; times in milliseconds.
type Config struct {
	// IDExpiry is transactional.id.expiration.ms: how long an id at rest is kept.
	IDExpiry int64
	// Relaxed tells whether a power cut may take records of a partition that were acknowledged; nil: of none.
	Relaxed func(kafkaproto.TopicPartition) bool
	// TwoPhase is transaction.two.phase.commit.enable. What was prepared before it was switched off still waits.
	TwoPhase bool
	// PurgeUsers returns the principals whose idle ids are removed. It may be nil.
	PurgeUsers func() []string
	// User returns the limit for the open transactions of a principal. It may be nil, and may return nil.
	User func(name string) *usage.User
	// TimedOut is called when an open transaction exceeds its timeout, before the abort is committed. It must not wait, and may be nil.
	TimedOut func(id string, timeoutMs int32)
}

// input is a request for one transactional id, or an event for all of a shard; see the *Input types.
type input interface{ isInput() }

type timer = coord.Timer[*Machine]

// txn is a transactional id.
type txn struct {
	id string
	*state
	// left are the partitions of a decided transaction that lack their marker.
	left []kafkaproto.TopicPartition
	// queue has the requests that wait until this transaction is complete.
	queue []*latecomer
	// alarm is the end of an open transaction's time, or of an idle id's.
	alarm timer
	// outdated is true if later epochs of the producer id may have been lost with a part of the log (T10).
	outdated bool
	holder   string // the user who is charged for the id, or ""
}

// Machine is the state of one partition of __transaction_state (coord.Machine).
type Machine struct {
	cfg    Config
	ids    map[string]*txn
	idle   map[string]*idleID // those that are not in ids
	timers coord.Timers[*Machine]
	// ready are the decided transactions that nobody was told of; worker waits for them.
	ready  []*txn
	worker coord.Ticket // 0: nobody waits
	// unread holds the ids whose last record replay could not read. Their state, if any, is outdated.
	unread map[string]bool
	// foundTwoPhase, if set, is called when a loaded id uses two-phase commit.
	foundTwoPhase func()
	charges       usage.Book
	purge, expiry timer

	// now and out belong to the call in progress.
	now coord.Now
	out *coord.Effects[any]
}

// NewMachine makes an empty shard.
func NewMachine(cfg Config) *Machine {
	return &Machine{cfg: cfg, ids: make(map[string]*txn), idle: make(map[string]*idleID), unread: make(map[string]bool),
		expiry: timer{Fire: (*Machine).expireIdle}}
}

// Step implements coord.Machine.
func (m *Machine) Step(now coord.Now, to coord.Ticket, in input, e *coord.Effects[any]) {
	m.now, m.out = now, e
	switch in := in.(type) {
	case *initInput:
		m.serveInTurn(to, in, in.id, now.Steady+in.patience)
	case *addInput:
		m.serveInTurn(to, in, in.id, now.Steady+in.patience)
	case *verifyInput:
		out := m.verify(in)
		m.respond(to, out, out.rejection())
	case *endInput:
		m.serveInTurn(to, in, in.id, now.Steady+in.patience)
	case *workInput:
		if m.worker != 0 {
			e.Reply(m.worker, []Work(nil)) // whoever asks again has given up on it
		}
		m.worker = to
	case *markedInput:
		e.Reply(to, m.marked(in))
	case *prepareInput:
		err := m.prepare(in)
		m.respond(to, err, err)
	case *clientMarkerInput:
		e.ReplyCurrent(to, m.clientMarker(in))
	case *reconcileInput:
		e.Reply(to, m.reconcile(in))
	case *describeInput:
		e.ReplyCurrent(to, m.describe(in)) // recovery aborts what this shows as not prepared
	case *listInput:
		if in.confirmed {
			e.ReplyCurrent(to, m.list(in))
		} else {
			e.Reply(to, m.list(in))
		}
	default:
		panic(fmt.Sprintf("transaction machine: input %T", in))
	}
	m.handOut()
	m.out = nil
}

// respond replies to a producer's request. A final rejection writes nothing, so it waits until a majority confirms the
// leadership: a deposed coordinator would reject a transaction that a partition's leader has begun at its successor.
func (m *Machine) respond(to coord.Ticket, out any, err *kerr.Error) {
	if err == nil || isConcurrent(err) {
		m.out.Reply(to, out)
	} else {
		m.out.ReplyCurrent(to, out)
	}
}

// Tick implements coord.Machine.
func (m *Machine) Tick(now coord.Now, e *coord.Effects[any]) {
	m.now, m.out = now, e
	for t := m.timers.Due(now.Steady); t != nil; t = m.timers.Due(now.Steady) {
		t.Fire(m)
	}
	m.handOut()
	m.out = nil
}

// Deadline implements coord.Machine.
func (m *Machine) Deadline() int64 { return m.timers.Next() }

// Apply implements coord.Machine.
func (m *Machine) Apply(r *coord.Record) error {
	id, err := decodeKey(r.Key)
	if err != nil {
		return err
	}
	delete(m.unread, id)
	t := cmp.Or(m.find(id), &txn{id: id, state: new(state)})
	if r.Value == nil {
		m.forget(t)
		return nil
	}
	s, err := decodeState(r.Value)
	if err != nil {
		m.unread[id] = true
		return fmt.Errorf("state of transactional id %.200q: %w", id, err)
	}
	if t.holder == "" {
		m.charges.Restore(usage.TransactionalID, usage.Thing{ID: id}, 0, r.Headers)
		m.poolCharge(t)
	}
	m.store(t, s)
	return nil
}

// ApplyMarker implements coord.Machine: nobody writes to this topic in a transaction.
func (m *Machine) ApplyMarker(coord.Marker) {}

// Recovered notes that the log may have lost later records of every transactional id that has been replayed.
func (m *Machine) Recovered() {
	for _, t := range m.ids {
		t.outdated = true
	}
	for _, r := range m.idle {
		r.outdated = true
	}
}

// Loaded implements coord.Machine: what was decided before gets its markers.
func (m *Machine) Loaded(now coord.Now) {
	m.now = now
	m.armPurge()
	if len(m.idle) > 0 {
		m.timers.Set(&m.expiry, now.Steady) // It finds the earliest.
	}
	for _, id := range m.sorted() {
		t := m.find(id)
		m.settle(t)
		if m.foundTwoPhase != nil && (t.timeout == noTimeout || t.status == Ongoing && t.waits()) {
			m.foundTwoPhase()
		}
	}
}

func (m *Machine) sorted() []string {
	ids := slices.AppendSeq(slices.Collect(maps.Keys(m.ids)), maps.Keys(m.idle))
	slices.Sort(ids)
	return ids
}

func (m *Machine) forget(t *txn) {
	m.timers.Cancel(&t.alarm)
	delete(m.ids, t.id)
	delete(m.idle, t.id)
	m.pool(t, t.state, -1)
}

// put makes s the state of a transactional id and writes it.
func (m *Machine) put(t *txn, s *state) { m.change(t, s, m.out.Write) }

// putRelaxed is put for what a power cut may take where the topic is relaxed (T8).
func (m *Machine) putRelaxed(t *txn, s *state) { m.change(t, s, m.out.WriteRelaxed) }

func (m *Machine) change(t *txn, s *state, write func(coord.Record)) {
	s.updated = m.now.Wall
	// A transaction that goes on keeps its alarm: the wall clock may have jumped since it began.
	goesOn := t.status == Ongoing && s.status == Ongoing && t.timeout == s.timeout && !s.waits()
	m.store(t, s)
	write(coord.Record{Key: encodeKey(t.id), Value: s.encode(), Headers: m.charges.Headers(usage.TransactionalID, usage.Thing{Name: t.holder})})
	m.armPurge()
	if !goesOn || !t.alarm.Armed() {
		m.settle(t)
	}
}

// settle does what follows from a state: its alarm, and its markers.
func (m *Machine) settle(t *txn) {
	if t.status.decided() {
		m.timers.Cancel(&t.alarm)
		t.left = slices.Clone(t.partitions)
		m.ready = append(m.ready, t)
		return
	}
	since, bound := t.updated, m.cfg.IDExpiry
	if t.status == Ongoing {
		since, bound = t.started, int64(t.timeout)
		if t.waits() {
			m.timers.Cancel(&t.alarm)
			return
		}
	}
	// The log tells times of the wall clock: one that jumped neither ends a transaction early by more than
	// its time, nor lets it live longer than that.
	left := min(max(since+bound-m.now.Earliest(), 0), bound)
	if m.now.Untrusted {
		left = bound
	}
	if r := m.idle[t.id]; r == nil {
		t.alarm.Fire = func(m *Machine) { m.alarmed(t) }
		m.timers.Set(&t.alarm, m.now.Steady+left)
	} else if r.expires = m.now.Steady + left; !m.expiry.Armed() { // Otherwise it is armed for an older id.
		m.timers.Set(&m.expiry, r.expires)
	}
}

// waits tells that an open transaction is ended by somebody's word alone (T5).
func (s *state) waits() bool { return s.prepared > 0 || s.timeout == noTimeout || s.next.ID >= 0 }

// alarmed ends an open transaction whose time is over, and forgets an id that was idle for too long.
func (m *Machine) alarmed(t *txn) {
	if t.status == Ongoing {
		if m.cfg.TimedOut != nil {
			m.cfg.TimedOut(t.id, t.timeout)
		}
		m.fence(t)
		return
	}
	m.forget(t)
	m.out.Write(coord.Record{Key: encodeKey(t.id)})
}

// handOut tells the worker of what was decided. The answer is held until the decisions are committed (T1).
func (m *Machine) handOut() {
	var work []Work
	var unclaimed []*txn
	for i := 0; i < len(m.ready); i++ { // A completion can decide the next transaction, which extends m.ready.
		t := m.ready[i]
		switch {
		case !t.status.decided() || m.ids[t.id] != t:
		case len(t.left) == 0: // nothing was written
			m.complete(t)
		case m.worker == 0:
			unclaimed = append(unclaimed, t)
		default:
			work = append(work, Work{
				ID: t.id, Producer: t.producer, Commit: t.status.commits(), Version: t.version, Partitions: slices.Clone(t.left),
				decision: t.state,
			})
		}
	}

	m.ready = append(m.ready[:0], unclaimed...)
	if len(work) > 0 {
		m.out.ReplyPatient(m.worker, work)
		m.worker = 0
	}
}
