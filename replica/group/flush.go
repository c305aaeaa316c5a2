package group

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/raftproto"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/transport"
)

type raftProgress = tracker.Progress

func isSnapshotting(p raftProgress) bool { return p.State == tracker.StateSnapshot }
func isReplicating(p raftProgress) bool  { return p.State == tracker.StateReplicate }

// HasWork tells whether Flush would do anything.
func (g *Group) HasWork() bool {
	return g.rn.HasReady() || len(g.waiting) > 0 && g.waiting[0].ticket <= g.durable
}

// AwaitsFollowers reports whether a sync of this leader has no effect until a follower responds, because it needs one
// for a majority and none has acknowledged an uncommitted entry. Call it after Flush.
func (g *Group) AwaitsFollowers() bool {
	if !g.role.Ready || len(g.conf.Voters) < 2 || g.Excluded() != 0 || g.noteWaits || !g.ConfDurable() {
		return false
	}
	commit, awaits := g.Commit(), true
	g.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr raftProgress) {
		awaits = awaits && (id == g.self || pr.Match <= commit)
	})
	return awaits
}

// Flush does what the calls since the last one have asked for: writes entries, gives messages, commits.
// The output is the caller's.
func (g *Group) Flush() Output {
	for {
		g.answerDurable()
		if !g.rn.HasReady() {
			break
		}
		rd := g.rn.Ready()
		if rd.SoftState != nil {
			g.role.Leader, g.role.Leading = rd.SoftState.Lead, rd.SoftState.RaftState == raft.StateLeader
			g.roleMoved()
			if g.role.Leader != raft.None {
				g.election.noticed, g.election.promised = 0, 0
			}
		}
		if !raft.IsEmptyHardState(rd.HardState) && rd.HardState.GetTerm() != g.role.Term {
			g.role.Term = rd.HardState.GetTerm()
			g.roleMoved()
		}
		for i := range rd.ReadStates {
			g.out.Reads = append(g.out.Reads, rd.ReadStates[i].RequestCtx)
		}
		for _, m := range rd.Messages {
			switch m.GetTo() {
			case raft.LocalAppendThread:
				g.storageAppend(m)
			case raft.LocalApplyThread:
				g.apply(m)
			}
		}
		for _, m := range rd.Messages { // behind the write: the payload comes from the file
			switch {
			case raft.IsLocalMsgTarget(m.GetTo()):
			case m.GetType() == pb.MsgVote:
				g.requestVoteLater(m)
			default:
				if out := toMessage(m); !g.canWait(&out) {
					g.send(out)
				}
			}
		}
	}
	if g.staged != nil && len(g.blocked) == 0 {
		if err := g.staged.Discard(); err != nil {
			g.logger.Warn("failed to discard a staged snapshot; its files only take disk space; check the disk",
				"partition", g.log.TP().String(), "error", err)
		}
		g.staged = nil
	}
	g.arrived.reset()
	clear(g.proposed)
	g.proposed = g.proposed[:0]
	out := g.out
	out.HighWatermark, out.Role = g.hw, g.role
	g.out = Output{Truncated: -1}
	return out
}

// FlushInto is Flush, but puts Output.Messages into the memory of buf.
func (g *Group) FlushInto(buf []Outgoing) Output {
	g.out.Messages = append(buf[:0], g.out.Messages...)
	return g.Flush()
}

// requestVoteLater sends a vote request once the candidate's term is durable, and drops it if the term could not be
// written. Raft would send it at once, and the other replicas' votes alone can elect the candidate. After a crash it
// could then win the same term a second time with a different log.
func (g *Group) requestVoteLater(m *pb.Message) {
	if g.hard.Term == m.GetTerm() {
		g.election.enter(m.GetTerm())
		g.election.request = toMessage(m)
		g.waiting = append(g.waiting, waiting{ticket: g.last, responses: []*pb.Message{m}})
	}
}

func (g *Group) roleMoved() {
	g.calm, g.wanted = 0, 0
	g.starts = 0
	g.role.Ready = false
	g.out.RoleChanged = true
}

// answerDurable gives the answers whose writes are durable: to raft itself and to peers.
func (g *Group) answerDurable() {
	for len(g.waiting) > 0 && g.waiting[0].ticket <= g.durable {
		w := g.waiting[0]
		g.waiting[0] = waiting{}
		if len(g.waiting) == 1 {
			g.waiting = g.waiting[:0] // the next write uses its place
		} else {
			g.waiting = g.waiting[1:]
		}
		g.respond(w.responses)
	}
	if len(g.waiting) == 0 {
		g.noteWaits = false
	}
}

func (g *Group) respond(responses []*pb.Message) {
	for _, m := range responses {
		if m.GetTo() != g.self {
			g.send(toMessage(m))
		} else if err := g.rn.Step(m); err != nil && !errors.Is(err, raft.ErrStepPeerNotFound) {
			// A leader that was removed meanwhile does not count its own writes any more.
			panic(fmt.Sprintf("group: own message %v for %s: %v", m.GetType(), g.log.TP(), err))
		}
	}
}

// storageAppend writes what raft hands to its append thread, in order behind what is blocked (P5).
func (g *Group) storageAppend(m *pb.Message) {
	setEntryTypes(m.Entries)
	g.exclusion.observe(m)
	if n := len(m.Entries); n > 0 {
		g.tail = m.Entries[n-1].GetIndex()
	} else if !raft.IsEmptySnap(m.Snapshot) {
		g.tail = m.Snapshot.GetMetadata().GetIndex()
	}
	if len(g.blocked) == 0 {
		err := g.write(m)
		if err == nil {
			return
		}
		g.blockEr = err
		g.full.blockedIn, g.full.superseded = g.status().Term, false
		g.notePartialWrite()
	} else {
		_ = g.saveTerm(m) // the journal has reserved space; RetryBlocked repeats this if it fails
	}
	g.hold(m)
}

// hold keeps a storage message for later, with copies of its batches.
func (g *Group) hold(m *pb.Message) {
	if g.held == nil {
		g.held = make(map[entryKey]batch.Batch)
	}
	for _, e := range m.Entries {
		k := entryKey{e.GetIndex(), e.GetTerm()}
		if b, ok := g.payload(raftproto.ToEntry(e)); ok && g.held[k] == nil {
			g.held[k] = b.Clone()
		}
	}
	g.blocked = append(g.blocked, m)
}

// RetryBlocked repeats the write that failed and those behind it. The driver calls it now and then
// while Blocked is not nil, and Flush after it.
func (g *Group) RetryBlocked() {
	for len(g.blocked) > 0 {
		before := g.lastWritten()
		if g.blockEr = g.write(g.blocked[0]); g.blockEr != nil {
			if g.lastWritten() != before {
				g.notePartialWrite()
			}
			return
		}
		g.blocked[0] = nil
		g.blocked = g.blocked[1:]
	}
	g.blocked, g.held = nil, nil
}

// payload finds the batch of an entry; false for a side entry.
func (g *Group) payload(e raftdata.Entry) (batch.Batch, bool) {
	ent, d, err := store.EntryOf(e)
	if err != nil || ent.Kind != store.EntryData {
		return nil, false
	}
	k := entryKey{e.Index, e.Term}
	if b, ok := g.held[k]; ok {
		return b, true
	}
	if b := g.arrived.get(k); b != nil {
		return b, true
	}
	if p := g.proposal(d.Base, e.Term); p != nil {
		return p.Batch, true
	}
	return nil, false
}

// proposal finds a batch that was proposed since the last flush.
func (g *Group) proposal(base kafkaproto.Offset, term uint64) *proposed {
	i, ok := slices.BinarySearchFunc(g.proposed, base, func(p proposed, o kafkaproto.Offset) int {
		return int(p.BaseOffset() - o)
	})
	if !ok || uint64(g.proposed[i].LeaderEpoch()) != term {
		return nil
	}
	return &g.proposed[i]
}

// saveTerm writes a new term or vote. It precedes the message's entries and snapshot in the journal, so a crash
// cannot keep what a leader sent and lose that leader's term.
func (g *Group) saveTerm(m *pb.Message) error {
	if m.GetTerm() < g.hard.Term || m.GetTerm() == g.hard.Term && m.GetVote() == raft.None {
		return nil // unchanged, or a later message's was written while this one was blocked
	}
	if hs := (journal.HardState{Term: m.GetTerm(), Vote: m.GetVote()}); hs != (journal.HardState{}) &&
		(hs.Term != g.hard.Term || hs.Vote != g.hard.Vote) {
		// Not m.Commit: the log may still hold conflicting entries at the indexes that it covers.
		stored, _, err := g.log.RaftStorage().InitialState()
		if err != nil {
			return err
		}
		hs.Commit = stored.Commit
		t, err := g.log.SaveHardState(hs)
		if err != nil {
			return err
		}
		g.hard, g.last, g.election.savedAt = hs, t, t
	}
	return nil
}

// write performs one storage message and queues its responses. After an error it can be called again.
func (g *Group) write(m *pb.Message) error {
	if err := g.saveTerm(m); err != nil {
		return err
	}
	onlyBatches := len(m.Entries) > 0 && m.Snapshot == nil
	if !raft.IsEmptySnap(m.Snapshot) {
		if err := g.install(raftproto.ToSnapshot(m.Snapshot)); err != nil {
			return err
		}
		m.Snapshot = nil // a retry must not install it again
	}
	if len(m.Entries) > 0 {
		var few [4]store.Entry
		ents := slices.Grow(few[:0], len(m.Entries))
		for i := range m.Entries {
			e := raftproto.ToEntry(m.Entries[i])
			ent, _, err := store.EntryOf(e)
			if err != nil {
				panic(fmt.Sprintf("group: raft's own entry: %v", err))
			}
			if ent.Kind == store.EntryData {
				b, ok := g.payload(e)
				if !ok {
					panic(fmt.Sprintf("group: entry %d of term %d of %s has no payload", ent.Index, ent.Term, g.log.TP()))
				}
				ent.Batch = b
			}
			onlyBatches = onlyBatches && ent.Kind == store.EntryData
			ents = append(ents, ent)
		}
		t, err := g.log.AppendEntries(ents)
		if err != nil {
			return err
		}
		g.last = t
	}
	g.answerLater(m.Responses, onlyBatches)
	return nil
}

// answerLater has the answers of a storage message wait for its ticket. One of them may go ahead where
// only batches were written, the note to raft that they can be read from the log: a leader then shows what
// two followers have on disk before its own sync has ended. What was written to the journal has
// consequences here, that a power cut must not take the reason from.
func (g *Group) answerLater(responses []*pb.Message, onlyBatches bool) {
	n := len(responses)
	if n == 0 {
		return
	}
	note := responses[n-1].GetType() == pb.MsgStorageAppendResp
	if note && onlyBatches && !g.noteWaits {
		g.respond(responses[n-1:])
		if responses, note = responses[:n-1], false; n == 1 {
			return
		}
	}
	g.noteWaits = g.noteWaits || note
	g.waiting = append(g.waiting, waiting{ticket: g.last, responses: responses})
}

// install puts the staged files in the place of the log.
func (g *Group) install(snap raftdata.Snapshot) error {
	ref, err := store.ParseSnapshotRef(snap.Data)
	if err != nil || g.staged == nil {
		panic(fmt.Sprintf("group: snapshot %d of %s, staged %t: %v", snap.Metadata.Index, g.log.TP(), g.staged != nil, err))
	}
	t, err := g.log.InstallSnapshot(snap, g.staged)
	if err != nil {
		return err
	}
	g.staged, g.last, g.conf, g.confAt = nil, t, snap.Metadata.ConfState, t
	g.confIndex, g.exclusion.essentialFrom = snap.Metadata.Index, snap.Metadata.Index
	g.out.Conf = &snap.Metadata.ConfState
	g.out.Dropped = true // The snapshot may hold the uncommitted batches that it replaced.
	g.hw, g.out.Committed = max(g.hw, ref.Next), true
	return nil
}

// apply takes committed entries: the high watermark, and changes of the configuration.
func (g *Group) apply(m *pb.Message) {
	if g.diverged != nil {
		return
	}

	hw, last := g.hw, uint64(0)
	for i := range m.Entries {
		e := raftproto.ToEntry(m.Entries[i])
		ent, d, err := store.EntryOf(e)
		if err != nil {
			panic(fmt.Sprintf("group: committed entry of %s: %v", g.log.TP(), err))
		}
		last = e.Index
		switch ent.Kind {
		case store.EntryData:
			hw = max(hw, d.Next())
		case store.EntryNoop:
			g.full.abstain = 0
			if g.role.Leading && e.Term == g.role.Term && !g.role.Ready {
				g.role.Ready = true
				g.out.RoleChanged = true
			}
		case store.EntryLogStart:
			if e.Term == g.role.Term {
				g.starts = max(0, g.starts-1)
			}
		case store.EntryConf, store.EntryConfV2:
			g.applyConf(e)
			if g.diverged != nil {
				return
			}
		}
	}
	if last > 0 {
		g.log.CommitEntries(last, hw)
		g.hw = hw
		g.out.Committed = true
	}
	g.respond(m.Responses)
}

// Diverged returns the reason why a committed entry cannot be applied, or nil. The group then applies nothing more.
func (g *Group) Diverged() error { return g.diverged }

func (g *Group) applyConf(e raftdata.Entry) {
	cc, err := parseConfChange(e)
	if err != nil {
		panic(fmt.Sprintf("group: configuration change %d of %s: %v", e.Index, g.log.TP(), err))
	}
	if err := checkConfChange(g.conf, cc); err != nil {
		g.diverged = fmt.Errorf("this replica or its leader has lost Raft entries: the configuration change at index %d does not apply: %w", e.Index, err)
		return
	}

	g.changeConf(cc, e.Index)
	g.calm = 0
	g.sendLate() // the followers may have committed the change before this leader could apply it
	conf := g.conf
	g.out.Conf = &conf
	g.saveConf()
}

// notSaved is the ticket of a configuration that could not be written: Tick tries again.
const notSaved store.Ticket = math.MaxUint64

// saveConf writes the configuration. No message rests on it: after a restart the change is applied again.
func (g *Group) saveConf() {
	t, err := g.log.SaveConf(g.confIndex, g.conf)
	if err != nil {
		t = notSaved
		g.logger.Warn("failed to save the Raft configuration; retrying; check the disk", "partition", g.log.TP().String(), "error", err)
	}
	g.confAt = t
}

// send gives a message to the driver, with the way to its payload.
func (g *Group) send(m raftdata.Message) {
	if m.Type == raftdata.MsgSnap {
		g.out.Snapshots = append(g.out.Snapshots, m)
		return
	}
	if m.Type == raftdata.MsgPreVote && g.full.abstain > 0 {
		return
	}
	if m.Type == raftdata.MsgHeartbeat {
		m.Index = uint64(max(g.log.StartOffset(), g.wanted)) // raft has no use for it there (P7)
		g.reads.noteHeartbeat(&m)
	}
	if refusesVote(&m) {
		commit := g.Commit()
		if term, err := g.log.RaftStorage().Term(commit); err == nil {
			m.Commit, m.LogTerm = commit, term
		}
	}
	msg := transport.Message{Group: g.id, Raft: m}
	if m.Type == raftdata.MsgApp {
		if kept := g.keep(m.Entries, m.To); kept != nil {
			msg.Payload = kept
		} else if p := payloadOf(g.log, m.Entries); p != nil {
			msg.Payload = p
		}
	}
	g.out.Messages = append(g.out.Messages, Outgoing{To: m.To, Message: msg})
}
