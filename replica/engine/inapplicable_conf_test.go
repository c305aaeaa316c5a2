package engine

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/transport"
)

// leaveJointOn commits a configuration change that some followers receive as the end of a joint configuration. They are in none.
func (f *fabric) leaveJointOn(leader *Partition, followers ...kafkaproto.NodeID) {
	f.mu.Lock()
	f.drops = func(to kafkaproto.NodeID, m *transport.Message) bool {
		m.Raft.Entries = slices.Clone(m.Raft.Entries)
		for i, e := range m.Raft.Entries {
			if e.Type == raftdata.EntryConfChangeV2 && slices.Contains(followers, to) {
				m.Raft.Entries[i].Data = nil
			}
		}
		return false
	}
	f.mu.Unlock()

	leader.rep.Load().do(func(g *group.Group) {
		change := raftdata.ConfChangeSingle{Type: raftdata.ConfChangeUpdateNode, NodeID: leader.Replica()}
		if err := g.ProposeConf(raftdata.ConfChangeV2{Changes: []raftdata.ConfChangeSingle{change}}); err != nil {
			f.t.Error(err)
		}
	})
	time.Sleep(5 * time.Second)

	f.mu.Lock()
	f.drops = nil
	f.mu.Unlock()
}

func (f *fabric) wantCorrupt(nodes ...kafkaproto.NodeID) {
	f.t.Helper()
	for _, b := range f.brokers {
		p, want := f.at(b.node), slices.Contains(nodes, b.node)
		if cause := fmt.Sprint(p.log.Offline()); p.Damaged() != want || strings.Contains(cause, "can't leave a non-joint config") != want {
			f.t.Errorf("broker %d: corrupt: %v, want %v (%s)", b.node, p.Damaged(), want, cause)
		}
	}
}

// TestInapplicableConfChangeStopsOnlyItsReplicas shows both followers what a leader with lost entries would send.
func TestInapplicableConfChangeStopsOnlyItsReplicas(t *testing.T) {
	onThree(t, func(_ *testing.T, f *fabric, leader *Partition) {
		f.leaveJointOn(leader, 2, 3)
		f.wantCorrupt(2, 3)

		for _, b := range f.brokers {
			b.restart()
		}
		f.allUp()
		f.open(Spec{Replicas: on(1, 2, 3)})
		time.Sleep(5 * time.Second)
		f.wantCorrupt(2, 3)
	})
}

func TestReplicaWithInapplicableConfChangeIsReplaced(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, leader *Partition) {
		f.leaveJointOn(leader, 3)
		f.wantCorrupt(3)
		mustCommit(t, leader, "two")

		spec := Spec{Replicas: append(on(1, 2), Replica{ID: 40, Node: 3})}
		spec.Adding = spec.Replicas[2:]
		f.open(spec)
		wantPlacedSomewhere(t, f, spec.Replicas)
		spec.Adding = nil
		f.open(spec)
		f.same(1, 2, 3)
		f.wantCorrupt()

		time.Sleep(time.Minute)
		entries, err := f.brokers[2].fs.ReadDir("/data")
		if !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), "-lost") }) {
			t.Errorf("the files of the replica are gone: %v, %v", entries, err)
		}
	})
}
