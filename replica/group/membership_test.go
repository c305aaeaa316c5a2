package group

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/vfs"
)

// exchange syncs the given members, or all if none is given, and delivers every message in flight.
func (w *world) exchange(syncing ...*member) {
	for _, m := range w.members {
		if len(syncing) == 0 || slices.Contains(syncing, m) {
			m.store.Step()
		}
		w.flush(m)
	}
	for len(w.net) > 0 {
		w.deliver(0, false)
	}
}

// run lets the group converge. Only the leader's clock advances, so no other member campaigns.
func (w *world) run(leader *member) {
	for range 30 {
		leader.group.Tick()
		w.exchange()
	}
}

// isolate partitions the network between the given members and the rest, and heals all other links.
func (w *world) isolate(ids ...uint64) {
	for _, a := range w.members {
		for _, b := range w.members {
			w.cut[[2]uint64{a.id, b.id}] = slices.Contains(ids, a.id) != slices.Contains(ids, b.id)
		}
	}
}

// reconfigure commits one change. With several ids it is a joint change, which takes two entries.
func (w *world) reconfigure(leader *member, kind raftdata.ConfChangeType, ids ...uint64) {
	w.t.Helper()
	var cc raftdata.ConfChangeV2
	for _, id := range ids {
		cc.Changes = append(cc.Changes, raftdata.ConfChangeSingle{Type: kind, NodeID: id})
	}
	if err := leader.group.ProposeConf(cc); err != nil {
		w.t.Fatal(err)
	}
	w.run(leader)
}

// Three voters become five while replica 2 is partitioned. It then writes all the changes and crashes before
// applying any. Two of the five must not elect it.
func TestRestartWithUnappliedConfChanges(t *testing.T) {
	histories := map[string]func(w *world, leader *member){
		"joint change": func(w *world, leader *member) { w.reconfigure(leader, raftdata.ConfChangeAddNode, 4, 5) },
		"two simple changes": func(w *world, leader *member) {
			w.reconfigure(leader, raftdata.ConfChangeAddNode, 4)
			w.reconfigure(leader, raftdata.ConfChangeAddNode, 5)
		},
		"four changes among other entries": func(w *world, leader *member) {
			w.reconfigure(leader, raftdata.ConfChangeAddNode, 4)
			w.propose(leader)
			w.reconfigure(leader, raftdata.ConfChangeAddLearnerNode, 4)
			w.reconfigure(leader, raftdata.ConfChangeAddNode, 4, 5)
			_ = leader.group.ProposeLogStart(0)
			w.propose(leader)
			w.run(leader)
		},
	}
	for name, history := range histories {
		for _, crash := range []vfs.CrashKind{vfs.KillCrash, vfs.PowerCrash} {
			for _, synced := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/crash=%v/synced=%t", name, crash, synced), func(t *testing.T) {
					w := newWorld(t, 1, 5)
					defer w.close()
					one, two, three := w.member(1), w.member(2), w.member(3)
					w.elect(one)
					w.reconfigure(one, raftdata.ConfChangeAddLearnerNode, 4, 5)
					w.isolate(2)
					history(w, one)
					w.isolate()
					for two.group.Tail() < one.group.Tail() {
						one.group.Tick()
						w.exchange()
					}
					if synced {
						two.store.StepSync()
					}
					w.crash(two, crash)

					w.isolate(2, 3)
					_ = three.group.ForgetLeader()
					for range 2 { // before and after replica 2 applies what it found
						_ = two.group.Campaign()
						w.propose(one)
						w.run(one)
						if two.group.Role().Leading {
							t.Fatal("two of five voters elected a second leader")
						}
					}
					w.heal()
					w.check()
				})
			}
		}
	}
}

// The last configuration change in a log may be uncommitted, whatever other entries follow it.
func TestRestartDoesNotCommitLastConfChange(t *testing.T) {
	w := newWorld(t, 1, 3)
	defer w.close()
	one := w.member(1)
	w.elect(one)
	committed := one.group.Commit()
	w.isolate(1)
	for _, id := range []uint64{2, 3} { // Raft replaces the second change with an empty entry
		_ = one.group.ProposeConf(raftdata.ConfChangeV2{Changes: []raftdata.ConfChangeSingle{{Type: raftdata.ConfChangeRemoveNode, NodeID: id}}})
	}
	_ = one.group.ProposeLogStart(0)
	w.propose(one)
	w.crash(one, vfs.KillCrash)
	w.flush(one)
	if g := one.group; g.Tail() != committed+4 || g.Commit() > committed || len(g.Conf().Voters) != 3 {
		t.Errorf("last index %d, commit index %d, voters %v; want %d, at most %d, all three",
			g.Tail(), g.Commit(), g.Conf().Voters, committed+4, committed)
	}
}
