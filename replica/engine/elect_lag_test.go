package engine

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/internal/leadership"
)

func TestElectWaitsForAnInSyncReplicaToCatchUp(t *testing.T) {
	for lag, want := range map[time.Duration]error{300 * time.Millisecond: nil, time.Minute: kerr.PreferredLeaderNotAvailable} {
		onThree(t, func(t *testing.T, f *fabric, p *Partition) {
			f.same(1, 2, 3)
			resumes := time.Now().Add(lag)
			f.intercept(func(to kafkaproto.NodeID, m *raftdata.Message) bool {
				return to == 3 && m.Type == raftdata.MsgApp && time.Now().Before(resumes)
			})
			mustCommit(t, p, "missed")
			time.Sleep(2 * tickEvery)

			began := time.Now()
			result := make(chan error, 1)
			go func() {
				result <- f.brokers[0].engine.Elect(t.Context(), []Election{{Partition: partitionID(1), To: 3}})[0]
			}()
			time.Sleep(tickEvery / 2)
			mustCommit(t, p, "the wait blocks no write")

			if err := <-result; !errors.Is(err, want) || time.Since(began) > 2*time.Second {
				t.Errorf("with a lag of %v: got %v after %v, want %v", lag, err, time.Since(began), want)
			}
			if leader := p.Leadership().Leader; (leader == 3) != (want == nil) {
				t.Errorf("with a lag of %v, broker %d leads", lag, leader)
			}
		})
	}
}

func TestElectSucceedsIfAnotherTransferCameFirst(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		f.same(1, 2, 3)
		announced := time.Now().Add(3 * tickEvery)
		f.intercept(func(to kafkaproto.NodeID, m *raftdata.Message) bool {
			return to == 1 && m.Type != raftdata.MsgVote && time.Now().Before(announced)
		})

		former := f.brokers[0].engine
		former.Transfer(partitionID(1), 3)
		time.Sleep(tickEvery)
		if leader := p.Leadership().Leader; leader != noNode {
			t.Fatalf("the former leader already follows broker %d", leader)
		}

		if err := former.Elect(t.Context(), []Election{{Partition: partitionID(1), To: 3}})[0]; err != nil {
			t.Errorf("got %v, and broker %d leads", err, p.Leadership().Leader)
		}
	})
}

func TestElectStopsWaiting(t *testing.T) {
	for name, event := range map[string]func(*Engine){
		"the target shuts down":    func(e *Engine) { e.SetStopping([]kafkaproto.NodeID{3}) },
		"the partition is deleted": func(e *Engine) { _ = e.Delete(partitionID(1)) },
	} {
		onThree(t, func(t *testing.T, f *fabric, p *Partition) {
			f.same(1, 2, 3)
			f.isolate(3, true)
			mustCommit(t, p, "missed")
			time.Sleep(2 * tickEvery)

			leader := f.brokers[0].engine
			time.AfterFunc(catchUpPoll/2, func() { event(leader) })
			ctx, cancel := context.WithTimeout(t.Context(), 2*catchUpPoll)
			defer cancel()

			err := leader.Elect(ctx, []Election{{Partition: partitionID(1), To: 3}})[0]
			if !errors.Is(err, kerr.PreferredLeaderNotAvailable) {
				t.Errorf("%s: got %v", name, err)
			}
		})
	}
}

// Each retry for a lagging replica waits for a turn, here after four rounds of transfers that time out.
func TestLargeElectionEndsBeforeItsForwarderGivesUp(t *testing.T) {
	const partitions, forwarderTimeout = 1 + 4*leadership.TurnsAtOnce, 5 * time.Second

	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		all := []Election{{Partition: partitionID(1), To: 3}}
		for i := 2; i <= partitions; i++ {
			spec := Spec{ID: partitionID(1), TP: partitionName(1), Replicas: on(1, 2, 3)}
			spec.ID.Partition = int32(i)
			spec.TP.Partition = int32(i)
			for _, b := range slices.Backward(f.brokers) { // The preferred leader campaigns at once.
				if err := b.engine.Open(spec); err != nil {
					t.Fatal(err)
				}
			}
			all = append(all, Election{Partition: spec.ID, To: 2})
		}
		time.Sleep(time.Second)

		f.intercept(func(to kafkaproto.NodeID, m *raftdata.Message) bool {
			return m.Type == raftdata.MsgTimeoutNow || (to == 3 && m.Type == raftdata.MsgApp)
		})
		mustCommit(t, p, "missed")
		time.Sleep(2 * tickEvery)

		began := time.Now()
		errs := f.brokers[0].engine.Elect(t.Context(), all)
		if took := time.Since(began); took < catchUpLimit || took >= forwarderTimeout {
			t.Errorf("the election took %v, want between %v and %v", took, catchUpLimit, forwarderTimeout)
		}
		for i, err := range errs {
			if !errors.Is(err, kerr.PreferredLeaderNotAvailable) {
				t.Errorf("partition %d: got %v", all[i].Partition.Partition, err)
			}
		}
	})
}
