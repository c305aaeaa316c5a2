package engine

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/transport"
)

// Replica is one incarnation of a partition on a broker. Its id is raft's, and never used again.
type Replica struct {
	ID   uint64
	Node kafkaproto.NodeID
	// Learner: it has everything and does not vote, for good.
	Learner bool
}

// Leadership is who leads a partition, as this broker knows it.
type Leadership struct {
	Leader kafkaproto.NodeID // -1: not known
	Epoch  kafkaproto.LeaderEpoch
	// Leading: it is this broker; Ready: and what it shows is up to date (KIP-207).
	Leading, Ready bool
	// InSync, of a leader: the brokers whose replicas had everything a short while ago, in the order of
	// preference. It is not to be changed. A broker that has died since is still in it.
	InSync []kafkaproto.NodeID
}

const noNode kafkaproto.NodeID = -1

// replicated is what a partition with several replicas has beside the log: the group, and what waits
// to be done in it. Whoever has work puts it into the inbox; who holds mu does all of it.
type replicated struct {
	p    *Partition
	e    *Engine
	self uint64

	queued  atomic.Bool // in the engine's run queue
	lead    atomic.Pointer[Leadership]
	voters  atomic.Pointer[[]kafkaproto.NodeID] // preferred first; empty when this replica is none
	quorum  atomic.Int32                        // how many of them are needed at least to commit anything
	seats   atomic.Int32                        // how many there are, with one whose broker is not known any more
	members atomic.Pointer[Members]
	peers   atomic.Pointer[[]Replica] // the other voters
	leadMu  sync.Mutex                // orders the changes of lead and their news
	managed bool
	seen    followers // of a leader

	votersMu sync.Mutex // held while the quorum and the ISR may disagree

	reassignment atomic.Pointer[reassignment] // nil in a managed group
	resigned     atomic.Bool                  // lead was changed while the group was blocked
	wokePeers    atomic.Bool                  // the write that blocks the group was counted as leadership.WriteHung
	leftSlowDisk atomic.Bool                  // it is the preferred leader, and a slow disk has ended its last leadership
	ranked       atomic.Bool                  // Spec.Ranked
	detoured     atomic.Bool                  // Spec.Detour
	syncCanWait  atomic.Bool                  // Synced needs no round of its own (E18); take resets it under the inbox's lock

	in struct {
		sync.Mutex
		msgs      []transport.Message
		proposals []*proposal
		calls     []func(*group.Group)
		questions []question
		synced    store.Ticket
		tick      bool
		missed    int // ticks since the one that is waiting

		quietCalls int
	}

	mu        groupLock
	g         *group.Group
	nodes     map[uint64]kafkaproto.NodeID // of all replicas, the leaving ones too
	target    []Replica                    // whom the partition is to be on
	reported  bool                         // OnPlaced was told of target
	dead      error                        // the group is out of use
	ticks     int                          // since the start
	lastAt    uint64                       // the last index at the tick before
	commits   commitHistory                // of a leader
	changeAt  uint64                       // of a leader: up to which entry a change of the configuration may be under way
	widening  widening
	unsettled unsettled
	shortage  shortage
	debt      debt
	inherited uint64         // of a leader: the last index that fewer voters than the present ones may have committed
	fetching  *snapshotFetch // nil unless files are on their way here
	election  election
	failover  failover
	departure departure
	followers followerStates
	spare     inbox // what a round took

	tenure      tenure
	diskRetryAt int // the tick from which the disk may cause another transfer, also in a later term

	quiescence quiescence
	placeEpoch kafkaproto.LeaderEpoch // of a managed group: the term that target is for
	asked      []question             // of Confirm, by id
	askedID    uint64                 // of the last round of them
	pointer    *question              // of CommitRemote
	handovers  []handover
	detours    *detours // nil without Spec.Detour
}

type proposal struct {
	b    batch.Batch
	o    AppendOptions
	a    store.Appended
	err  error
	done bool
	at   mark
}

// newReplicated puts the log into its replicated form and makes the group.
func (e *Engine) newReplicated(p *Partition, s *Spec) (*replicated, error) {
	r := &replicated{p: p, e: e, managed: s.Managed, nodes: make(map[uint64]kafkaproto.NodeID)}
	r.mu.r, r.self = r, s.replicaOn(e.self)
	if r.self == 0 {
		return nil, fmt.Errorf("open %s: broker %d has no replica of it", p.tp, e.self)
	}
	if err := p.log.StartReplica(s.firstConf(p.log, r.self)); err != nil {
		return nil, err
	}
	g, err := group.New(group.Config{Log: p.log, Self: r.self, Logger: e.retryLog, Prompt: s.Managed, LazyCommit: e.lazyCommit, LacksSpace: r.lacksSpace})
	if err != nil {
		return nil, err
	}
	r.g = g
	r.assign(s)
	r.setMembers()
	r.lead.Store(&Leadership{Leader: noNode, Epoch: kafkaproto.LeaderEpoch(g.Role().Term)})
	p.hw.Store(int64(g.HighWatermark()))
	return r, nil
}

// firstConf is the configuration that the log's entries begin with: that of a partition in its solo form is
// this replica alone, at the log's end; an empty log begins as the partition was made. A log that knows its
// configuration keeps that.
func (s *Spec) firstConf(l *store.Log, self uint64) journal.ConfState {
	switch {
	case l.Term() > 0:
		return journal.ConfState{Voters: []uint64{self}}
	case len(s.First) > 0:
		return journal.ConfState{Voters: slices.Clone(s.First)}
	}
	var conf journal.ConfState
	for _, m := range s.Replicas {
		if !m.isIn(s.Adding) {
			conf.Voters = append(conf.Voters, m.ID)
		}
	}
	return conf
}

func (m Replica) isIn(list []Replica) bool { return slices.Contains(list, m) }

// append proposes one batch and writes it. Many callers at once are done by the first of them.
func (r *replicated) append(b batch.Batch, o AppendOptions) (store.Appended, mark, error) {
	w := &proposal{b: b, o: o}
	r.in.Lock()
	r.in.proposals = append(r.in.proposals, w)
	r.in.Unlock()
	r.mu.Lock()
	var after after
	if !w.done {
		r.round(&after)
	}
	r.mu.Unlock()
	after.run()
	r.wake() // what came in while the lock was held
	return w.a, w.at, w.err
}

// observe is called by the log. Truncated comes in the midst of a round, Synced at any time.
func (r *replicated) observe(ev store.Event) {
	switch ev.Kind {
	case store.Truncated:
		r.g.Observe(ev)
	case store.Synced:
		r.p.endSyncWaits(ev.Offset)
		r.p.noteDurable()
		r.in.Lock()
		r.in.synced = max(r.in.synced, ev.Ticket)
		canWait := r.syncCanWait.Load()
		r.in.Unlock()
		if !canWait {
			r.e.enqueue(r)
		}
	case store.Failed:
		r.p.fail(errOffline(r.p.tp, ev.Err))
		r.do(func(*group.Group) {}) // round gives up
	case store.StartMoved:
		r.p.wake()
	case store.StartDue:
		if r.lead.Load().Ready || r.shortage.starving.Load() { // the no-op may be waiting for this space
			why := gate.Rule("retention.ms or retention.bytes").Because(ev.Setting)
			_ = r.p.Trim(min(ev.Offset, r.p.HighWatermark()), why) // the next check repeats it
		}
	}
}

// run does one round, and waits for the lock if necessary.
func (r *replicated) run() {
	r.mu.Lock()
	var after after
	r.round(&after)
	r.mu.Unlock()
	after.run()
}

// runNow does a round on the caller's goroutine, unless another one is at it.
func (r *replicated) runNow() {
	if !r.mu.lockOrSkip() {
		return
	}
	var after after
	r.round(&after)
	r.mu.Unlock()
	after.run()
	r.wake() // what came in while the lock was held
}

// after is what is told once the group's lock is free (E3).
type after []func()

func (a *after) add(f func()) { *a = append(*a, f) }

func (a *after) run() {
	for _, f := range *a {
		f()
	}
}

// round does everything in the inbox. The caller holds mu.
func (r *replicated) round(after *after) {
	for r.take() {
		if cause := r.p.log.Offline(); cause != nil && r.dead == nil {
			r.giveUp(cause, after)
		}
		if r.dead == nil {
			r.stepAll(after)
		}
		if r.dead != nil {
			r.refuseAsked(after)
			r.debt.settle(&r.e.credit, 0, true)
		}
		r.drop()
	}
}

// drop lets go of what a round took, done or not.
func (r *replicated) drop() {
	s := &r.spare
	s.releaseMessages()
	for i, w := range s.proposals {
		if !w.done {
			w.err, w.done = r.dead, true
		}
		s.proposals[i] = nil
	}
	clear(s.calls)
	if r.quiescence.hasTicks() {
		return
	}
	// A group that rests keeps no room for events: there are thousands of its kind.
	r.spare = inbox{}
	r.in.Lock()
	defer r.in.Unlock()
	if in := &r.in; len(in.proposals)+len(in.calls)+len(in.questions) == 0 {
		in.proposals, in.calls, in.questions = nil, nil, nil
	}
}

// stepAll gives the group what came in, in the order that answers soonest: what is durable first.
func (r *replicated) stepAll(after *after) {
	defer r.rescue(after)
	s := &r.spare
	if s.synced > 0 {
		r.g.Observe(store.Event{Kind: store.Synced, Ticket: s.synced})
	}
	if s.tick || len(s.calls) > 0 {
		r.stepFailover(after) // before noteEvents, which may give Raft input
	}
	r.noteEvents(s)
	for i := range s.msgs {
		r.noteResponse(&s.msgs[i].Raft)
		r.acknowledgeBacklog(&s.msgs[i].Raft)
		if r.stopIfRolledBack(&s.msgs[i].Raft, after) || r.stopIfDiverged(&s.msgs[i].Raft, after) {
			return
		}
		r.hearOf(s.msgs[i].Raft.From)
		r.hearVote(&s.msgs[i])
		r.election.hearRefusal(&s.msgs[i].Raft)
		if s.msgs[i].Raft.Type == raftdata.MsgSnap {
			r.fetch(s.msgs[i].Raft)
			continue
		}
		if err := r.g.Step(&s.msgs[i]); err != nil {
			r.e.retryLog.Warn("rejected a Raft message; Raft treats it as lost and retries; check the sender if this persists",
				"partition", r.p.tp.String(), "replica", s.msgs[i].Raft.From, "error", err)
		}
	}
	for _, f := range s.calls {
		f(r.g)
	}
	r.nameLeader(after)
	r.ask(after)
	if s.tick { // one, however many were due: time in which the group did not run proves nothing about others
		r.ticked(after)
	}
	for _, w := range s.proposals {
		w.a, w.err = r.propose(w)
	}
	buf := outboxes.Get().(*outbox)
	defer buf.release()
	out := r.g.FlushInto(buf[:])
	for _, w := range s.proposals {
		if w.done = true; w.o.All {
			w.at.index = r.g.Tail()
		}
	}
	r.noteOutput(&out)
	r.publish(&out, after)
	r.syncCanWait.Store(len(s.proposals) > 0 && r.p.spread.Load() == everything && r.g.AwaitsFollowers())
	if evidence := r.g.Diverged(); evidence != nil {
		r.stopDiverged(evidence, after)
	}
}

func (r *replicated) propose(w *proposal) (store.Appended, error) {
	if e := w.o.Epoch; e > 0 && uint64(e) != r.g.Role().Term {
		return store.Appended{}, kafkaproto.Faultf(kerr.NotLeaderForPartition,
			"this broker does not lead %s in epoch %d any more", r.p.tp, e)
	}
	if r.departure.closed.Load() {
		return store.Appended{}, kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker is transferring the leadership of %s", r.p.tp)
	}
	if err := r.checkCredit(w); err != nil {
		return store.Appended{}, err
	}
	if err := r.unsettled.mayTake(r.p.tp, len(w.b), r.ticks, r.detours != nil); err != nil {
		return store.Appended{}, err
	}
	w.at = mark{cuts: r.p.cuts.Load(), majority: w.o.Majority}
	early := !w.o.All && !w.o.Majority
	a, err := r.g.Propose(w.b, w.o.Memory, store.AppendOptions{NowMs: w.o.NowMs, Producer: w.o.Producer, Early: early})
	if err == nil && !a.Duplicate {
		r.debt.add(&r.e.credit, len(w.b), a.End)
	}
	if err == nil && !a.Duplicate && w.o.Acknowledged {
		r.departure.acknowledged.Store(int64(a.End))
	}
	return a, err
}

// publish hands on what a flush came to.
func (r *replicated) publish(out *group.Output, after *after) {
	for i := range out.Messages {
		m := &out.Messages[i]
		r.confirm(&m.Message.Raft)
		r.send(m.To, &m.Message)
	}
	if r.detours != nil && r.g.Transferring() { // Writes wait until the successor has everything.
		r.tickDetours()
	}
	for _, m := range out.Snapshots {
		r.ship(m)
	}
	if out.Truncated >= 0 {
		r.p.truncated(out.Truncated, out.Dropped, after)
	}
	r.debt.settle(&r.e.credit, out.HighWatermark, !out.Role.Leading)
	if out.Conf != nil || out.RoleChanged {
		r.publishRoles(out, after)
	}
	r.answer(out, after)
	moved := r.countSpread(out)
	r.noteSpread(out)
	r.settleHandovers(after)
	if out.Committed {
		r.unsettled = unsettled{}
		r.p.committed(out.HighWatermark, after)
	}
	if moved || out.RoleChanged || out.Committed && r.p.spread.Load() != everything {
		r.p.takeFew(after)
	}
}

// publishRoles publishes new voters or a new leader together with the ISR. It does no I/O.
func (r *replicated) publishRoles(out *group.Output, after *after) {
	r.votersMu.Lock()
	defer r.votersMu.Unlock()

	if out.Conf != nil {
		r.reported = false
		r.setMembers()
		if out.Role.Ready && !out.RoleChanged {
			r.admitVoters(after)
		}
		r.endTransfers()
		after.add(r.p.wake)
	}
	if out.RoleChanged {
		lead := Leadership{Leader: noNode, Epoch: kafkaproto.LeaderEpoch(out.Role.Term),
			Leading: out.Role.Leading, Ready: out.Role.Ready}
		if node, ok := r.nodes[out.Role.Leader]; ok {
			lead.Leader = node
		}
		r.departure.wanted.Store(false)
		r.departure.closed.Store(false)
		if lead.Leading {
			r.lastAt = 0
			r.tenure = tenure{returnAt: r.ticks + returnTicks}
			r.commits.reset(commitPoint{index: r.g.Tail(), end: out.HighWatermark})
			r.widening, r.unsettled = widening{}, unsettled{}
			r.changeAt = 0
			r.followers.resetLag()
			lead.InSync = r.fit(*r.voters.Load()) // each gets the time of lagTicks to prove it
			r.g.Progress(func(id uint64, _ group.Progress) {
				f := r.followers.edit(id)
				f.setCaughtAt(r.ticks)
				f.heardAt = r.ticks
			})
			r.note()
		}
		r.setLeadership(lead, after)
		after.add(r.p.wake)
		if !lead.Leading && lead.Leader != noNode {
			r.e.endTurn(r)
		}
	}
}

// first tells whether this replica is the one to lead while nobody does: the preferred leader, and of a managed
// group the voter on the broker with the lowest number.
func (r *replicated) first() bool {
	voters := r.g.Conf().Voters
	if !slices.Contains(voters, r.self) {
		return false
	}
	if !r.managed {
		return r.target[0].ID == r.self && !r.yieldsFirstElection()
	}
	return !slices.ContainsFunc(voters, func(id uint64) bool { return r.nodes[id] < r.nodes[r.self] })
}

// blockedRetry is how many ticks lie between two tries of a write that failed.
const blockedRetry = 5

// campaignRetry is how many ticks without an event the preferred leader waits before it campaigns again.
const campaignRetry = 2

// ticked is one tick of the group, with what the leader looks after.
func (r *replicated) ticked(after *after) {
	r.quiescence.tick()
	r.ticks++
	r.vouch()
	r.g.Tick()
	// The preferred leader does not wait for the election timeout: the others may have opened the
	// partition after it asked them first. Once it has asked for votes it waits for them as others do: to ask
	// anew would void those that a slow disk holds up.
	if r.g.Role().Leader == 0 && !r.g.Standing() && r.quiescence.everyTicks(campaignRetry) && r.first() && !r.g.Electing() {
		_ = r.g.Campaign()
	}
	r.standAgain()
	r.debt.checkedTo = noCredit
	r.tickStarvation()
	if r.g.Blocked() != nil && r.ticks%blockedRetry == 0 {
		if r.g.RetryBlocked(); r.g.Blocked() != nil {
			r.reportShortage()
		} else {
			r.quiescence.prolong() // stepFailover must see the group unblocked before it rests
		}
	}
	if r.g.Role().Leading {
		r.lookAtShrunk(after)
		r.giveUpShipping() // A leader may never become ready without a replica that needs the files.
		r.tickLeftSlowDisk()
		if r.g.Role().Ready {
			r.reconcile()
		}
		r.tickLeadership()
	}
	if r.g.Role().Ready {
		r.lookAtLag(after)
		r.noteBacklog()
	}
	if r.detours != nil && r.g.Role().Leading {
		r.tickDetours()
	}
	r.sendAllHeld()
	r.tickBacklogs()
	r.tickQuiescence()
}

// end takes the group out of use.
func (r *replicated) end(err error) {
	r.mu.Lock()
	var after after
	r.dead = err
	r.stopTicks()
	r.lead.Store(&Leadership{Leader: noNode, Epoch: r.lead.Load().Epoch})
	r.refuseAsked(&after)
	r.debt.settle(&r.e.credit, 0, true)
	r.round(&after)
	r.mu.Unlock()
	after.run()
}

// unreachable has the group probe the replicas on a broker to which messages were lost.
func (r *replicated) unreachable(to kafkaproto.NodeID) {
	do := r.do
	if !r.e.lives(to) { // Every heartbeat to it is lost, so the group would never become idle.
		do = r.doQuietly
	}

	do(func(g *group.Group) {
		for id, node := range r.nodes {
			if node == to {
				g.ReportUnreachable(id)
				r.dropBacklog(id)
				if r.detours != nil {
					r.recall(r.detouredOf(id))
				}
			}
		}
	})
}
