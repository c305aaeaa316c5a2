package group

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/transport"
)

// Role is what this replica is to its partition.
type Role struct {
	Leader uint64 // replica id of the leader; 0: not known
	Term   uint64
	// Leading: it is this replica; Ready: and its term's no-op is committed (P4).
	Leading, Ready bool
}

// Config says how a group runs. Ticks are the driver's.
type Config struct {
	Log    *store.Log // in its replicated form
	Self   uint64     // own replica id
	Logger *slog.Logger
	// ElectionTicks is after how many ticks without a leader an election begins, up to twice that;
	// 0: 10. HeartbeatTicks is how often a leader is heard; 0: 3.
	ElectionTicks, HeartbeatTicks int
	// Prompt: followers are told at once of what is committed, as they make use of it. Else they hear of
	// it with the next entries, and by the next tick at the latest: at low rates that is half of the messages.
	Prompt bool
	// LazyCommit extends that wait from the next tick to the next heartbeat, for followers that serve no consumers.
	LazyCommit bool
	// LacksSpace reports whether the replica needs disk space although no write is blocked (P7). It may be nil.
	LacksSpace func() bool
}

// Outgoing is a message to another replica.
type Outgoing struct {
	To      uint64
	Message transport.Message
}

// Output is what a step came to. The driver hands it on, without the group's lock, in this order.
type Output struct {
	Messages []Outgoing
	// Snapshots are for replicas that have fallen behind the window: the driver ships files, then
	// calls ReportSnapshot.
	Snapshots []raftdata.Message
	// Truncated: batches from this offset on are gone; -1: none.
	Truncated kafkaproto.Offset
	Dropped   bool // other replicas may commit some of them: they were never written here (P9), or a snapshot replaced them
	// HighWatermark, and whether it or the commit index moved.
	HighWatermark kafkaproto.Offset
	Committed     bool
	Role          Role
	RoleChanged   bool
	Conf          *journal.ConfState // the configuration that came into force
	Reads         [][]byte           // what was given to ReadIndex, and is so
}

// Group is one replica of one partition.
type Group struct {
	log  *store.Log
	id   kafkaproto.PartitionID
	self uint64
	rn   *raft.RawNode
	out  Output

	logger *slog.Logger

	proposed  []proposed        // reserved, and not yet seen in a storage message
	arrived   arrivals          // of the messages stepped since the last flush
	hard      journal.HardState // what was saved last
	conf      journal.ConfState
	confAt    store.Ticket // of the write of conf
	confIndex uint64       // of the entry that made it
	diverged  error
	exclusion exclusion
	election  election
	reads     readContext
	role      Role
	hw        kafkaproto.Offset
	wanted    kafkaproto.Offset // of a leader: the log start that was proposed last
	starts    int               // of a leader: the log starts of its term that are not applied yet

	staged *store.Staging // files of a snapshot that was stepped

	last    store.Ticket // of the last write
	durable store.Ticket // writes up to this one are
	waiting []waiting    // answers, in the order of their tickets (P1)
	// noteWaits: among them is one to raft that entries are in the log. A later one must not overtake it.
	noteWaits bool
	blocked   []*pb.Message
	held      map[entryKey]batch.Batch // batches of blocked, copied (P5)
	blockEr   error
	full      fullDisk

	prompt bool
	lazy   bool
	calm   int          // ticks since the configuration or the leader changed
	late   []lateCommit // at most one for each replica
	tail   uint64       // index of the last entry that raft gave to be written
}

type entryKey struct{ index, term uint64 }

// proposed is a batch that was proposed since the last flush, and the memory it lies in, or nil.
type proposed struct {
	batch.Batch
	in Memory
}

// Memory is what a proposed batch lies in. Keep has it stay until as many calls of Release; false: it
// cannot.
type Memory interface {
	Keep() bool
	Release()
}

type waiting struct {
	ticket    store.Ticket
	responses []*pb.Message
}

const (
	maxEntryBytes = 8 << 10 // of descriptors in one message: about 250 batches
	// maxInflight need not follow the distance. Once it is reached, entries wait for up to a round trip and then share
	// a message, so a follower still receives 16,000 batches in each round trip.
	maxInflight    = 64
	maxReadyCommit = 1 << 20
)

// New makes the group over a log that is in its replicated form.
func New(c Config) (*Group, error) {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	st := c.Log.RaftStorage()
	hs, conf, err := st.InitialState()
	if err != nil {
		return nil, fmt.Errorf("create the Raft group of %s: %w", c.Log.TP(), err)
	}
	g := &Group{
		log: c.Log, id: c.Log.ID(), self: c.Self, logger: c.Logger, hard: hs, conf: conf,
		hw:   c.Log.HighWatermark(),
		role: Role{Term: hs.Term}, prompt: c.Prompt, lazy: c.LazyCommit,
		confIndex: st.ConfIndex(), exclusion: exclusion{essentialFrom: st.ConfIndex()},
	}
	g.out = Output{Truncated: -1}
	g.full = fullDisk{lacksSpace: c.LacksSpace, electionTicks: orElse(c.ElectionTicks, 10), heartbeatTicks: orElse(c.HeartbeatTicks, 3)}
	g.tail, _ = st.LastIndex() // it never fails
	if g.rn, err = g.newRawNode(); err != nil {
		return nil, fmt.Errorf("create the Raft group of %s: %w", c.Log.TP(), err)
	}
	return g, nil
}

// newRawNode starts Raft from what the log has stored.
func (g *Group) newRawNode() (*raft.RawNode, error) {
	st := g.log.RaftStorage()
	return raft.NewRawNode(&raft.Config{
		ID: g.self, ElectionTick: g.full.electionTicks, HeartbeatTick: g.full.heartbeatTicks,
		Storage: st.ForRawNode(), Applied: st.Applied(), AsyncStorageWrites: true, MaxSizePerMsg: maxEntryBytes,
		MaxCommittedSizePerReady: maxReadyCommit, MaxInflightMsgs: maxInflight,
		CheckQuorum: true, PreVote: true, ReadOnlyOption: raft.ReadOnlySafe,
		Logger: logger{g.logger, g.log.TP(), g.self}, DisableProposalForwarding: true, StepDownOnRemoval: true,
	})
}

func orElse(n, other int) int {
	if n == 0 {
		return other
	}
	return n
}

// Role is what this replica is now.
func (g *Group) Role() Role { return g.role }

// HighWatermark is the offset behind the last committed batch.
func (g *Group) HighWatermark() kafkaproto.Offset { return g.hw }

// Conf is the configuration in force.
func (g *Group) Conf() journal.ConfState { return g.conf }

// ConfDurable tells whether a restart here finds Conf, or a later one. Until then the members of the
// configuration before may be needed for it, and must not be taken away.
func (g *Group) ConfDurable() bool { return g.confAt <= g.durable }

// Tail is the index of the last entry here. Unlike what the log has written it counts what is Blocked.
func (g *Group) Tail() uint64 { return g.tail }

// Commit is the index up to which entries are committed.
func (g *Group) Commit() uint64 { return g.status().Commit }

// Blocked is why writes are held up, or nil.
func (g *Group) Blocked() error { return g.blockEr }

// Propose reserves the batch's place in the log and proposes it. What it returns counts once Flush has
// returned: the batch is written then, unless Blocked says otherwise. After an error nothing of it is
// in any log. Peers get the batch from in, if that is not nil and can be kept, else from the log.
func (g *Group) Propose(b batch.Batch, in Memory, o store.AppendOptions) (store.Appended, error) {
	if !g.role.Leading {
		return store.Appended{}, g.notLeader()
	}
	if g.blockEr != nil {
		return store.Appended{}, fmt.Errorf("writes to %s are blocked: %w", g.log.TP(), g.blockEr)
	}
	a, err := g.log.Reserve(g.role.Term, b, o)
	if err != nil || a.Duplicate {
		return a, err
	}
	data := store.DescribeBatch(b).Append(make([]byte, 0, 17))
	err = g.proposeEntry(data)
	if err != nil {
		g.log.Unreserve(a.BaseOffset)
		if errors.Is(err, raft.ErrProposalDropped) {
			return store.Appended{}, g.notLeader() // leadership is being handed over
		}
		return store.Appended{}, fmt.Errorf("propose to %s: %w", g.log.TP(), err)
	}
	g.proposed = append(g.proposed, proposed{b, in})
	return a, nil
}

func (g *Group) notLeader() error {
	return kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker does not lead %s", g.log.TP())
}

// ProposeLogStart proposes that the log begins at start (DeleteRecords and retention). It adds no entry if one that
// awaits its commit goes as far, because repeated entries would accumulate for as long as nothing commits.
func (g *Group) ProposeLogStart(start kafkaproto.Offset) error {
	if !g.role.Leading {
		return g.notLeader()
	}
	if g.blockEr != nil && start <= g.wanted {
		g.log.Obsolete(g.wanted)
		return nil
	}
	if g.starts > 0 && start <= g.wanted {
		return nil
	}

	err := g.proposeEntry(store.LogStartProposal(start))
	if errors.Is(err, raft.ErrProposalDropped) {
		return g.notLeader()
	}
	if err == nil {
		g.wanted = max(g.wanted, start)
		g.starts++
	}
	if err == nil && g.blockEr != nil {
		g.log.Obsolete(start)
	}
	return err
}

// ProposeConf proposes a change of the configuration. raft takes one at a time: a second one becomes
// an empty entry, so the caller looks at Conf for what came of it.
func (g *Group) ProposeConf(cc raftdata.ConfChangeV2) error {
	if !g.role.Leading {
		return g.notLeader()
	}
	err := g.rn.ProposeConfChange(fromConfChange(cc))
	if errors.Is(err, raft.ErrProposalDropped) {
		return g.notLeader()
	}
	return err
}

// Step takes a message of another replica. A message that breaks the protocol is an error, and nothing
// has happened: who sent it is not to be trusted.
func (g *Group) Step(m *transport.Message) error {
	if m.Raft.To != g.self || raft.IsLocalMsg(pb.MessageType(m.Raft.Type)) || m.Raft.From == g.self || g.Excluded() != 0 {
		return nil // for an earlier replica on this broker, or ignored during an exclusion
	}
	if m.Raft.Type == raftdata.MsgPreVote && g.AwaitsVote() {
		return nil
	}
	if m.Raft.Type == raftdata.MsgSnap {
		return fmt.Errorf("snapshot for %s without its files", g.log.TP())
	}
	if err := g.checkReadContext(&m.Raft); err != nil {
		return err
	}
	g.dropUnwritten(m.Raft.Type == raftdata.MsgTimeoutNow || m.Raft.Type == raftdata.MsgVote && m.Raft.Term > g.role.Term)
	if m.Raft.Type == raftdata.MsgApp && len(m.Raft.Entries) > 0 {
		if err := g.takePayload(m); err != nil {
			return err
		}
	}
	if err := g.stepRaft(&m.Raft); err != nil && !errors.Is(err, raft.ErrStepPeerNotFound) &&
		!errors.Is(err, raft.ErrProposalDropped) {
		return fmt.Errorf("message %v for %s: %w", m.Raft.Type, g.log.TP(), err)
	}
	g.observeElection(&m.Raft)
	if refusesVote(&m.Raft) {
		g.learnCommit(&m.Raft)
	}
	if m.Raft.Type == raftdata.MsgHeartbeat {
		g.makeRoom(&m.Raft)
	}
	return nil
}

func refusesVote(m *raftdata.Message) bool {
	return m.Reject && (m.Type == raftdata.MsgVoteResp || m.Type == raftdata.MsgPreVoteResp)
}

// learnCommit takes from a refused vote what is committed (P6).
func (g *Group) learnCommit(m *raftdata.Message) {
	st := g.status()
	if m.Commit <= st.Commit || st.Lead != raft.None {
		return
	}
	// To raft it is what a leader says that has nothing to send. It looks itself whether the entry is here.
	_ = g.stepRaft(&raftdata.Message{Type: raftdata.MsgApp, From: m.From, To: g.self, Term: st.Term,
		Index: m.Commit, LogTerm: m.LogTerm, Commit: m.Commit})
	_ = g.rn.ForgetLeader() // it is none
}

// StepSnapshot takes a snapshot whose files are staged. raft may have no use for it: the files are
// discarded by the next Flush then.
func (g *Group) StepSnapshot(m raftdata.Message, staged *store.Staging) error {
	g.full.superseded = true // On a full disk, the snapshot may be what frees space.
	g.dropUnwritten(false)
	if g.staged != nil || len(g.blocked) > 0 || g.Excluded() != 0 {
		return errors.Join(fmt.Errorf("snapshot for %s: another one is being installed", g.log.TP()), staged.Discard())
	}
	if s := m.Snapshot; s != nil && s.Metadata.Term > m.Term { // the sender was elected again, and will announce it again
		return errors.Join(fmt.Errorf("snapshot for %s has term %d, but was announced in term %d",
			g.log.TP(), s.Metadata.Term, m.Term), staged.Discard())
	}
	g.staged = staged
	if err := g.stepRaft(&m); err != nil {
		return fmt.Errorf("snapshot for %s: %w", g.log.TP(), err)
	}
	return nil
}

// Observe takes what the log tells: the driver passes it on, Synced under its lock, and Truncated at
// once, as that comes in the midst of a Flush.
func (g *Group) Observe(ev store.Event) {
	switch ev.Kind {
	case store.Synced:
		g.synced(ev.Ticket)
	case store.Truncated:
		if g.out.Truncated < 0 || ev.Offset < g.out.Truncated {
			g.out.Truncated = ev.Offset
		}
	}
}

// synced tells that writes up to the ticket are durable.
func (g *Group) synced(t store.Ticket) { g.durable = max(g.durable, t) }

// Tick tells that one tick of time has passed.
func (g *Group) Tick() {
	if g.confAt == notSaved {
		g.saveConf()
	}
	g.calm++
	g.full.abstain = max(0, g.full.abstain-1)
	g.dropUnwritten(false)
	g.sendLate()
	g.tickRaft()
}

// Ahead tells whether the log here has what the sender of a vote's request lacks, which is refused for that.
func (g *Group) Ahead(m *raftdata.Message) bool {
	st := g.log.RaftStorage()
	last, err := st.LastIndex()
	if err != nil {
		return false
	}
	term, err := st.Term(last)
	return err == nil && (term > m.LogTerm || term == m.LogTerm && last > m.Index)
}

// ForgetLeader ends the lease of a leader whose broker is known to be dead, so that votes are given.
func (g *Group) ForgetLeader() error { return g.rn.ForgetLeader() }

// TransferLeader asks the leader, when it is this replica, to hand over to another.
func (g *Group) TransferLeader(to uint64) { g.rn.TransferLeader(to) }

// Yield has another replica stand for election now, by a leader whose own write is held up: TransferLeader
// would wait until that replica has what was not written here either.
func (g *Group) Yield(to uint64) {
	g.send(raftdata.Message{Type: raftdata.MsgTimeoutNow, From: g.self, To: to, Term: g.role.Term})
}

// Heard tells a leader that another replica lives, by what its broker says.
func (g *Group) Heard(id uint64) {
	_ = g.stepRaft(&raftdata.Message{Type: raftdata.MsgHeartbeatResp, From: id, To: g.self, Term: g.role.Term}) // unknown: it left
}

// ReadIndex asks the others whether this replica leads still; Output.Reads has ctx once they say so, and
// never when they do not. It is for a leader that is Ready.
func (g *Group) ReadIndex(ctx []byte) { g.rn.ReadIndex(ctx) }

// ReportUnreachable tells that messages to a replica were lost.
func (g *Group) ReportUnreachable(id uint64) { g.rn.ReportUnreachable(id) }

// reachBound is how many entries a replica may lack for Reaches to look.
const reachBound = 200

// Reaches tells whether the entries up to index are all that there is in front of off. Of an index far
// from the log's end it says no.
func (g *Group) Reaches(index uint64, off kafkaproto.Offset) bool {
	st := g.log.RaftStorage()
	last, err := st.LastIndex()
	if err != nil || index >= last {
		return err == nil && off <= g.log.EndOffset()
	}
	if last-index > reachBound { // the others are not in memory for sure
		return false
	}
	for i := index + 1; i <= last; i++ {
		ents, err := st.Entries(i, i+1, 0)
		if err != nil {
			return false
		}
		if ent, d, err := store.EntryOf(ents[0]); err != nil || ent.Kind == store.EntryData {
			return err == nil && d.Base >= off
		}
	}
	return true
}

// ReportSnapshot tells how the shipping of files to a replica has ended.
func (g *Group) ReportSnapshot(id uint64, ok bool) {
	status := raft.SnapshotFinish
	if !ok {
		status = raft.SnapshotFailure
	}
	g.rn.ReportSnapshot(id, status)
}

// Progress is how far a replica is known to be, to a leader.
type Progress struct {
	Match         uint64 // index up to which it has all entries, durably
	Active        bool   // it was heard of within the last election timeout
	Learner       bool
	Snapshotting  bool
	Replicating   bool   // entries flow without waiting for answers
	Commit        uint64 // the commit index here, which heartbeats have told it
	LastIndexHere uint64
}

// Progress visits what a leader knows of each replica, itself included.
func (g *Group) Progress(visit func(id uint64, p Progress)) {
	last, _ := g.log.RaftStorage().LastIndex()
	commit := g.status().Commit
	g.rn.WithProgress(func(id uint64, typ raft.ProgressType, pr raftProgress) {
		visit(id, Progress{
			Match: pr.Match, Active: pr.RecentActive || id == g.self, Learner: typ == raft.ProgressTypeLearner,
			Snapshotting: isSnapshotting(pr), Replicating: isReplicating(pr), Commit: commit, LastIndexHere: last,
		})
	})
}
