package group

import (
	"slices"
	"testing"

	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/transport"
)

// calmLeader returns the leader once it postpones commit indexes.
func (w *world) calmLeader() *member {
	w.heal()
	lead := w.members[slices.IndexFunc(w.members, func(m *member) bool { return m.group.Role().Leading })]
	for range calmTicks {
		lead.group.Tick()
		w.flush(lead)
		w.all()
	}
	return lead
}

// TestAllocationsOfReplicatedBatch counts those of three replicas, including Raft's and the logs', but not the syncs'.
func TestAllocationsOfReplicatedBatch(t *testing.T) {
	w := newWorld(t, 1, 3)
	defer w.close()
	lead, b := w.calmLeader(), makeBatch("value")
	in, payload := &request{frame: b}, transport.Payload(transport.Bytes(b))
	var appends, responses [4]Outgoing
	step := func(m *Outgoing) *Group {
		g := w.member(m.To).group
		if err := g.Step(&m.Message); err != nil {
			t.Fatal(err)
		}
		return g
	}
	for _, m := range w.members {
		m.log.SetConfig(store.Config{SegmentBytes: 1 << 20, Strict: true})
	}
	const runs, limit = 200, 174
	got := testing.AllocsPerRun(runs, func() {
		if _, err := lead.group.Propose(b, in, store.AppendOptions{NowMs: 1}); err != nil {
			t.Fatal(err)
		}
		sent := lead.group.FlushInto(appends[:]).Messages
		lead.group.synced(lead.group.last)
		for i := range sent {
			sent[i].Message.Drop()
			sent[i].Message.Payload = payload
			follower := step(&sent[i])
			follower.Flush()
			follower.synced(follower.last)
			step(&follower.FlushInto(responses[:]).Messages[0]).Flush()
		}
	})
	if hw := lead.group.HighWatermark(); got > limit || hw != runs+1 {
		t.Errorf("%.0f allocations for each of %d batches, want at most %d", got, hw, limit)
	}
}

// TestAwaitsFollowers checks that a leader's sync is never postponed when it would commit an entry.
func TestAwaitsFollowers(t *testing.T) {
	w := newWorld(t, 1, 3)
	defer w.close()
	lead, postponed := w.calmLeader(), 0
	for range 2000 {
		switch m := w.members[w.rng.IntN(3)]; {
		case w.rng.IntN(8) == 0:
			w.propose(lead)
		case len(w.net) > 0 && w.rng.IntN(2) == 0:
			w.deliver(w.rng.IntN(len(w.net)), false)
		default:
			awaits, commit := m.group.AwaitsFollowers(), m.group.Commit()
			m.store.StepSync()
			if w.flush(m); awaits && m.group.Commit() != commit {
				t.Fatalf("a postponed sync commits entries %d to %d", commit+1, m.group.Commit())
			}
			if awaits && commit < m.group.Tail() {
				postponed++
			}
		}
	}
	if postponed == 0 {
		t.Error("no sync could be postponed")
	}
}
