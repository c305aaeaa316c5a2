package liveness

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

type way = [2]kafkaproto.NodeID

// metadataGroup is the urgent group of newRelaying.
var metadataGroup = groupID(99)

// newRelaying returns a cluster at feature level 6 in which broker n leads groupID(n).
func newRelaying(t *testing.T, n int) *brokers {
	b := newBrokers(t, n)
	for id, m := range b.m {
		m.EnableRelay()
		m.cfg.Replicas = &holdings{voters: b.ids, urgent: map[kafkaproto.PartitionID]bool{metadataGroup: true}}
		m.Lead(b.now, groupID(int(id)), 1, b.ids)
	}
	b.run(200 * ms)
	for _, id := range b.ids {
		b.took(id)
	}
	return b
}

// wantAllAlive checks at every step of a period that each broker lists all brokers and their leaderships.
func (b *brokers) wantAllAlive(d time.Duration) {
	b.t.Helper()
	b.runWhile(d, func() bool {
		for _, at := range b.ids {
			for _, n := range b.ids {
				if lead, _ := b.m[at].AliveLeader(groupID(int(n))); !b.m[at].Alive(n) || !lead.Live || lead.Node != n {
					b.t.Fatalf("after %v, broker %d: broker %d is alive: %t, leader %+v", b.now.Sub(start), at, n, b.m[at].Alive(n), lead)
				}
			}
		}
		return true
	})
}

func TestOneLinkDown(t *testing.T) {
	for _, n := range []int{3, 5} {
		for i := range n * n * 2 {
			x, y, both := kafkaproto.NodeID(i%n+1), kafkaproto.NodeID(i/n%n+1), i >= n*n
			if x != y {
				t.Run(fmt.Sprintf("%d brokers, %d to %d, both ways %t", n, x, y, both), func(t *testing.T) {
					oneLinkDown(t, newRelaying(t, n), x, y, both)
				})
			}
		}
	}
}

func oneLinkDown(t *testing.T, b *brokers, x, y kafkaproto.NodeID, both bool) {
	b.m[x].Lead(b.now, metadataGroup, 1, b.ids)
	b.cut = map[way]bool{{x, y}: true, {y, x}: both}
	b.wantAllAlive(4 * time.Second)
	for _, end := range []way{{x, y}, {y, x}} {
		via, ok := b.m[end[0]].Relay(b.now, end[1])
		if b.m[end[0]].Up(end[1]) || !ok || via == x || via == y {
			t.Errorf("at %d, broker %d is up: %t, relay %d, %t", end[0], end[1], b.m[end[0]].Up(end[1]), via, ok)
		}
		if lead, _ := b.m[end[0]].Leader(groupID(int(end[1]))); lead.Live {
			t.Errorf("the Raft groups of %d still rely on %d", end[0], end[1])
		}
	}
	out := b.took(x)
	if len(out.Transfers) == 0 || out.Transfers[0].Group != metadataGroup {
		t.Fatalf("transfers of %d: %+v", x, out.Transfers)
	}
	others := slices.DeleteFunc(slices.Clone(b.ids), func(n kafkaproto.NodeID) bool { return n == x || n == y })
	if offered := out.Transfers[0].To; !slices.Equal(slices.Sorted(slices.Values(offered)), others) {
		t.Fatalf("%d offers %v, want all of %v", x, offered, others)
	}
	if !slices.Contains(out.Wakes, Wake{Group: metadataGroup, Node: y, Why: LinkWake}) {
		t.Errorf("the controller stayed quiescent: %+v", out.Wakes)
	}
	b.m[x].Resign(b.now, metadataGroup, 1)
	b.m[out.Transfers[0].To[0]].Lead(b.now, metadataGroup, 2, b.ids)
	b.took(y)
	b.wantAllAlive(12 * time.Second)
	for _, id := range b.ids {
		if out := b.took(id); len(out.Peers)+len(out.Relayed)+len(out.Transfers) > 0 {
			t.Errorf("broker %d changed its view while the link stayed down: %+v", id, out)
		}
	}

	b.cut = nil
	b.wantAllAlive(300 * ms)
	if _, relayed := b.m[x].Relay(b.now, y); relayed || !b.m[x].Up(y) || !b.m[y].Up(x) {
		t.Error("the link is still down")
	}
}

func TestEachOfferedLeaderComesFirstInTurn(t *testing.T) {
	b := newRelaying(t, 5)
	b.m[1].Lead(b.now, metadataGroup, 1, b.ids)
	b.cut = map[way]bool{{1, 2}: true, {2, 1}: true}
	b.run(4*time.Second + 2*transferEvery)

	first := map[kafkaproto.NodeID]bool{}
	for _, transfer := range b.took(1).Transfers {
		first[transfer.To[0]] = true
	}
	if len(first) != 3 {
		t.Errorf("%v came first, want 3, 4 and 5", first)
	}
}

func TestElectionBehindFailedLink(t *testing.T) {
	b := newRelaying(t, 3)
	b.cut = map[way]bool{{1, 2}: true, {2, 1}: true}
	b.run(2 * time.Second)
	b.took(1)
	b.m[2].Lead(b.now, groupID(1), 2, b.ids)
	b.run(100 * ms)
	if lead, _ := b.m[1].AliveLeader(groupID(1)); lead.Node != 2 || !lead.Live {
		t.Errorf("the old leader reports %+v", lead)
	}
	if out := b.took(1); !slices.Contains(out.Wakes, Wake{Group: groupID(1), Node: 2, Why: LinkWake}) {
		t.Errorf("the old leader stayed quiescent: %+v", out.Wakes)
	}
}

func TestRestartAndDeathBehindFailedLink(t *testing.T) {
	b := newRelaying(t, 3)
	b.cut = map[way]bool{{1, 2}: true, {2, 1}: true}
	b.run(2 * time.Second)
	b.m[2] = New(config(2, 2), b.now) // it learns of the level from the first relayed frame
	b.m[2].SetPeers(b.now, b.ids)
	b.m[2].Connected(b.now, 3, 1)
	b.m[3].Connected(b.now, 2, 2)
	b.run(2 * time.Second)
	if lead, _ := b.m[1].AliveLeader(groupID(2)); lead.Live || !b.m[1].Alive(2) {
		t.Errorf("after the restart: alive %t, leader %+v", b.m[1].Alive(2), lead)
	}
	b.m[2].Lead(b.now, groupID(2), 2, b.ids)
	b.run(100 * ms)
	b.wantAllAlive(time.Second)

	b.off[2] = true
	b.run(1300 * ms)
	if lead, _ := b.m[1].AliveLeader(groupID(2)); lead.Live || b.m[1].Alive(2) {
		t.Errorf("after the crash: alive %t, leader %+v", b.m[1].Alive(2), lead)
	}
}

func TestDeafBrokerIsDown(t *testing.T) {
	b := newRelaying(t, 3)
	b.cut = map[way]bool{{2, 1}: true, {3, 1}: true}
	b.run(700 * ms)
	if b.m[1].Direct(b.now, 2) || !b.m[1].Up(2) {
		t.Error("Direct must end before Up does")
	}
	b.run(1300 * ms)
	if out := b.took(2); b.m[2].Alive(1) || !slices.Equal(out.Peers, []PeerChange{{Node: 1, Incarnation: 1, Reason: Deaf}}) {
		t.Errorf("alive %t, changes %+v", b.m[2].Alive(1), out.Peers)
	}
}

// A transfer to a broker that has a failed link of its own would be passed on forever.
func TestNoTransferToFailedLink(t *testing.T) {
	b := newRelaying(t, 4)
	b.m[1].Lead(b.now, metadataGroup, 1, b.ids)
	b.cut = map[way]bool{{1, 2}: true, {2, 1}: true, {3, 4}: true, {4, 3}: true}
	b.wantAllAlive(10 * time.Second)
	if out := b.took(1); len(out.Transfers) > 0 {
		t.Errorf("transfers: %+v", out.Transfers)
	}
}

func TestNoRelayBelowLevel6(t *testing.T) {
	b := newBrokers(t, 3)
	b.cut = map[way]bool{{1, 2}: true, {2, 1}: true}
	b.run(3 * time.Second)
	b.now = b.m[1].Deadline()
	b.m[1].Advance(b.now)
	sent := b.m[1].Take().Send
	if len(sent) == 0 || b.m[1].Alive(2) {
		t.Fatalf("%d frames, alive %t", len(sent), b.m[1].Alive(2))
	}
	for _, f := range sent {
		if f.Body[1] != kindBeat || f.Body[flagsAt] != 0 {
			t.Errorf("frame to %d: % x", f.To, f.Body)
		}
	}
}

func TestInvalidRelayedFrames(t *testing.T) {
	b := newRelaying(t, 4)
	beat := newWriter(kindBeat, 1, 0).beat(disk{}, 0, 0)
	for name, body := range map[string][]byte{
		"empty": wrap(1, 2, 3, nil), "truncated": wrap(1, 2, 3, beat[:10]), "nested": wrap(1, 2, 3, wrap(1, 2, 3, beat)),
	} {
		if err := b.m[1].Receive(b.now, 2, body); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for name, body := range map[string][]byte{
		"third hop": wrap(1, 4, 3, beat), "unknown target": wrap(1, 2, 9, beat), "unknown origin": wrap(1, 9, 1, beat),
		"own origin": wrap(1, 1, 1, beat), "old incarnation": wrap(7, 2, 3, beat),
	} {
		if err := b.m[1].Receive(b.now, 2, body); err != nil || len(b.m[1].Take().Send) > 0 {
			t.Errorf("%s: forwarded, or failed with %v", name, err)
		}
	}
}
