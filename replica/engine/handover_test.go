package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/internal/leadership"
	"github.com/sluicelog/sluice/replica/transport"
)

// stopIntoElection begins to stop broker 1 with an acknowledged record whose commit it does not see. It returns that
// broker's engine once it has stepped down. No candidate gets a vote until the next call of intercept.
func stopIntoElection(t *testing.T, f *fabric) *Engine {
	t.Helper()
	var nodes []kafkaproto.NodeID
	for _, b := range f.brokers {
		nodes = append(nodes, b.node)
	}

	f.open(Spec{Replicas: on(nodes...)})
	p := f.leader(nodes[1:]...)
	f.allUp()
	f.same(nodes...)

	f.intercept(func(_ kafkaproto.NodeID, m *raftdata.Message) bool {
		return m.Type == raftdata.MsgAppResp || m.Type == raftdata.MsgVoteResp
	})
	if _, err := p.Append(oneRecord("last"), AppendOptions{NowMs: testNow, Acknowledged: true}); err != nil {
		t.Fatal(err)
	}

	e := f.brokers[0].engine
	e.PrepareStop()
	e.HandOver(func(*Partition) bool { return false })
	wantDeparture(t, e, departureCounts{left: 1, closed: 1})

	// The leader would send this only after the successor's acknowledgement.
	order := raftdata.Message{Type: raftdata.MsgTimeoutNow, From: 10, To: 20, Term: uint64(p.Leadership().Epoch)}
	f.brokers[0].Send(2, transport.Message{Group: partitionID(1), Raft: order})
	time.Sleep(tickEvery)
	synctest.Wait()

	if lead := p.Leadership(); lead.Leader != noNode {
		t.Fatalf("got %+v, want no leader", lead)
	}
	return e
}

// departureCounts holds the results of HandOver and Unreplicated.
type departureCounts struct{ left, closed, open, leaderless int }

func wantDeparture(t *testing.T, e *Engine, want departureCounts) {
	t.Helper()
	synctest.Wait()

	var got departureCounts
	got.closed, got.open, got.leaderless = e.Unreplicated()
	got.left = e.HandOver(func(*Partition) bool { return false })
	if got != want {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func TestStopTransfersAgainAfterWinningTheElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		e := stopIntoElection(t, f)
		wantDeparture(t, e, departureCounts{left: 1, open: 1})

		f.intercept(func(to kafkaproto.NodeID, m *raftdata.Message) bool {
			return to != 1 && (m.Type == raftdata.MsgPreVoteResp || m.Type == raftdata.MsgVoteResp)
		})
		f.leader(2, 3)
		time.Sleep(2 * leadership.TurnTicks * tickEvery) // The first attempt's turn ends.
		mustCommit(t, f.at(1), "elected")

		f.intercept(func(kafkaproto.NodeID, *raftdata.Message) bool { return false })
		wantDeparture(t, e, departureCounts{left: 1})

		f.leader(1)
		wantDeparture(t, e, departureCounts{})
	})
}

func TestStopAwaitsOnlyAnElectionThatCanSucceed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		e := stopIntoElection(t, f)

		e.DiskStalled(true)
		wantDeparture(t, e, departureCounts{leaderless: 1})
		e.DiskStalled(false)

		e.BrokerDown(3)
		wantDeparture(t, e, departureCounts{left: 1, open: 1})

		e.BrokerDown(2)
		wantDeparture(t, e, departureCounts{leaderless: 1})
	})
}

func TestStopAwaitsNoOfflineReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		e := stopIntoElection(t, f)
		e.BrokerDown(3)

		f.intercept(func(kafkaproto.NodeID, *raftdata.Message) bool { return true })
		synctest.Wait()
		f.at(1).Unfit(20)
		wantDeparture(t, e, departureCounts{leaderless: 1})

		// A replica that sends a message is online again.
		f.intercept(func(_ kafkaproto.NodeID, m *raftdata.Message) bool { return m.Type != raftdata.MsgHeartbeatResp })
		f.brokers[1].Send(1, transport.Message{Group: partitionID(1), Raft: raftdata.Message{Type: raftdata.MsgHeartbeatResp, From: 20, To: 10}})
		wantDeparture(t, e, departureCounts{left: 1, open: 1})
	})
}

// Raft counts a replaced replica until a leader has removed it, although the metadata no longer names it.
func TestStopCountsTheSeatOfAReplacedReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 4)
		defer f.close()
		e := stopIntoElection(t, f)

		successor := Replica{ID: 41, Node: 4}
		replaced := Spec{ID: partitionID(1), TP: partitionName(1), Replicas: append(on(1, 2, 3), successor), Adding: []Replica{successor}}
		if err := e.Open(replaced); err != nil {
			t.Fatal(err)
		}
		wantDeparture(t, e, departureCounts{left: 1, open: 1})

		e.BrokerDown(3)
		wantDeparture(t, e, departureCounts{leaderless: 1})
	})
}

func TestStoppingBrokerLeavesANewPartitionToTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.brokers[0].engine.PrepareStop()

		f.open(Spec{Replicas: on(1, 2, 3)})
		time.Sleep(2 * campaignRetry * tickEvery)
		synctest.Wait()
		if lead := f.at(1).Leadership(); lead.Leading {
			t.Errorf("the stopping broker leads: %+v", lead)
		}
		f.leader() // The election timeout still gives it one.
	})
}
