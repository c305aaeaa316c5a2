package group

import (
	"testing"

	"github.com/sluicelog/sluice/log/raftdata"
)

// TestLeaderIsRemoved: a leader that has applied its own removal has written more, which is not durable yet:
// when it is, that is no news to anybody.
func TestLeaderIsRemoved(t *testing.T) {
	w := newWorld(t, 1, 3)
	defer w.close()
	run := func(steps func(*member) bool) {
		for range 50 {
			for _, m := range w.members {
				if steps(m) {
					m.store.Step()
				}
				w.flush(m)
			}
			for len(w.net) > 0 {
				w.deliver(0, false)
			}
		}
	}
	all := func(*member) bool { return true }
	lead := w.member(1)
	if err := lead.group.Campaign(); err != nil {
		t.Fatal(err)
	}
	run(all)
	if !lead.group.Role().Ready {
		t.Fatalf("%+v", lead.group.Role())
	}
	err := lead.group.ProposeConf(raftdata.ConfChangeV2{Changes: []raftdata.ConfChangeSingle{{Type: raftdata.ConfChangeRemoveNode, NodeID: 1}}})
	if err != nil {
		t.Fatal(err)
	}
	w.flush(lead)
	lead.store.Step() // the change is durable here, and what follows is not
	w.flush(lead)
	w.propose(lead)
	run(func(m *member) bool { return m != lead })
	if n := len(lead.group.Conf().Voters); n != 2 {
		t.Fatalf("%d voters", n)
	}
	run(all)
}

// TestVoterLearnsOfRemoval: the leader has removed itself and written more; the only replica that stays has the
// change, but not the news that it is committed, and needs the vote of the other, whose log is longer.
func TestVoterLearnsOfRemoval(t *testing.T) {
	w := newWorld(t, 1, 2)
	defer w.close()
	lead, stays := w.member(1), w.member(2)
	steps := func(n int) {
		for range n {
			for _, m := range w.members {
				w.flush(m)
				m.store.Step()
				w.flush(m)
			}
			for len(w.net) > 0 {
				w.deliver(0, false)
			}
		}
	}
	if err := lead.group.Campaign(); err != nil {
		t.Fatal(err)
	}
	steps(50)
	err := lead.group.ProposeConf(raftdata.ConfChangeV2{Changes: []raftdata.ConfChangeSingle{{Type: raftdata.ConfChangeRemoveNode, NodeID: 1}}})
	if err != nil {
		t.Fatal(err)
	}
	w.flush(lead)
	w.deliver(0, false)
	w.cut[[2]uint64{1, 2}] = true
	w.propose(lead)
	steps(5)
	if c := lead.group.Conf(); len(c.Voters) != 1 || lead.group.Role().Leading || lead.group.Tail() <= stays.group.Tail() {
		t.Fatalf("%v, %+v, its log ends at %d, the other at %d", c, lead.group.Role(), lead.group.Tail(), stays.group.Tail())
	}
	clear(w.cut)
	for range 50 {
		for _, m := range w.members {
			m.group.Tick()
		}
		steps(1)
	}
	if !stays.group.Role().Ready {
		t.Errorf("%+v, %v", stays.group.Role(), stays.group.Conf())
	}
}
