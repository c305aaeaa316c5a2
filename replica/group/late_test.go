package group

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/vfs"
)

// all carries every message on the wire, and those that come of them, with the syncs; it gives how many
// there were of each type.
func (w *world) all() map[raftdata.MessageType]int {
	seen := map[raftdata.MessageType]int{}
	for len(w.net) > 0 {
		seen[w.net[0].msg.Raft.Type]++
		w.deliver(0, false)
		for _, m := range w.members {
			m.store.StepSync()
			w.flush(m)
		}
	}
	return seen
}

// TestCommitsGoWithEntries: in calm times a batch costs a message to each follower and an answer. They
// hear that it is committed with the next batch, or by the next tick.
func TestCommitsGoWithEntries(t *testing.T) {
	w := newWorld(t, 1, 3)
	defer w.close()
	w.heal()
	lead := w.members[0]
	for _, m := range w.members {
		if m.group.Role().Leading {
			lead = m
		}
	}
	hw := func() (of string) {
		for _, m := range w.members {
			if m != lead {
				of += fmt.Sprint(m.group.HighWatermark(), " ")
			}
		}
		return of
	}
	w.propose(lead)
	if got := w.all(); got[raftdata.MsgApp] <= 2 || hw() != "1 1 " {
		t.Errorf("soon after the election: %v, and the followers' high watermarks are %s", got, hw())
	}
	for range calmTicks {
		lead.group.Tick()
		w.flush(lead)
		w.all()
	}
	for i := range 3 {
		w.propose(lead)
		if got := w.all(); got[raftdata.MsgApp] != 2 || got[raftdata.MsgAppResp] != 2 || len(got) != 2 {
			t.Errorf("a batch costs %v", got)
		}
		if want := fmt.Sprint(i+1, " ", i+1, " "); lead.group.HighWatermark() != 2+kafkaproto.Offset(i) || hw() != want {
			t.Errorf("high watermark %d, of the followers %s, want %s", lead.group.HighWatermark(), hw(), want)
		}
	}
	lead.group.Tick()
	w.flush(lead)
	if w.all(); hw() != "4 4 " {
		t.Errorf("after a tick the followers' high watermarks are %s", hw())
	}
}

// TestLeaderWithASlowDisk: what two followers have on disk is committed, whatever the leader's own is
// doing; and a power cut there costs nobody anything.
func TestLeaderWithASlowDisk(t *testing.T) {
	w := newWorld(t, 2, 3)
	defer w.close()
	w.heal()
	i := slices.IndexFunc(w.members, func(m *member) bool { return m.group.Role().Leading })
	lead := w.members[i]
	for range 3 {
		w.propose(lead)
	}
	for len(w.net) > 0 {
		w.deliver(0, false)
		for _, m := range w.members {
			if m != lead {
				m.store.StepSync()
			}
			w.flush(m)
		}
	}
	if lead.group.HighWatermark() != 3 || len(w.values) != 3 || lead.log.SyncedOffset() != 0 {
		t.Errorf("high watermark %d, %d acknowledged, %d synced by the leader", lead.group.HighWatermark(),
			len(w.values), lead.log.SyncedOffset())
	}
	w.net = nil
	w.crash(lead, vfs.PowerCrash)
	w.heal()
	w.check()
}

// TestConfCommitIsNotPostponed covers a change that the followers commit before the leader's own sync. A replica that has
// not applied its promotion would ignore a leadership transfer.
func TestConfCommitIsNotPostponed(t *testing.T) {
	w := newWorld(t, 1, 3)
	defer w.close()
	lead := w.calmLeader()
	lead.group.lazy = true
	const learner = 4
	change := raftdata.ConfChangeV2{Changes: []raftdata.ConfChangeSingle{{Type: raftdata.ConfChangeAddLearnerNode, NodeID: learner}}}
	if err := lead.group.ProposeConf(change); err != nil {
		t.Fatal(err)
	}
	deliverAll := func() {
		for w.flush(lead); ; {
			i := slices.IndexFunc(w.net, func(x wire) bool { return x.to != learner })
			if i < 0 {
				return
			}
			to := w.member(w.net[i].to)
			if w.deliver(i, false); to != lead {
				to.store.StepSync()
				w.flush(to)
			}
		}
	}
	deliverAll()
	if g := lead.group; g.Commit() != g.Tail() || len(g.Conf().Learners) > 0 {
		t.Fatalf("before its sync the leader has committed %d of %d entries and applied %v", g.Commit(), g.Tail(), g.Conf())
	}
	lead.store.StepSync()
	deliverAll()
	for _, m := range w.members {
		if conf := m.group.Conf(); len(conf.Learners) != 1 {
			t.Errorf("replica %d has the configuration %v", m.id, conf)
		}
	}
}
