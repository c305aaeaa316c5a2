package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/transport"
)

func TestFirstElectionEndsOnceMajorityHasOpened(t *testing.T) {
	for _, lag := range []time.Duration{time.Millisecond, 3*time.Second + time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			f := newFabric(t, 3)
			defer f.close()

			spec := Spec{ID: partitionID(1), TP: partitionName(1), Replicas: on(1, 2, 3)}
			spec.Config.Strict = true
			for i, pause := range []time.Duration{lag, tickEvery / 10} {
				if err := f.brokers[i].engine.Open(spec); err != nil {
					t.Fatal(err)
				}
				time.Sleep(pause)
			}

			if lead := f.at(1).Leadership(); !lead.Ready || lead.Epoch != 1 {
				t.Errorf("with a lag of %v, the preferred leader has %+v", lag, lead)
			}
		})
	}
}

func TestEarlyVotesAreBoundedAndExpire(t *testing.T) {
	var e Engine
	for i := range int32(2 * maxEarlyVotes) {
		e.keepEarlyVote(&transport.Message{Group: kafkaproto.PartitionID{Partition: i}, Raft: raftdata.Message{Type: raftdata.MsgPreVote, Term: 1}})
	}
	if len(e.early.kept) != maxEarlyVotes {
		t.Errorf("%d requests are kept, want %d", len(e.early.kept), maxEarlyVotes)
	}

	for range earlyVoteTicks + 1 {
		e.early.tick()
	}
	if len(e.early.kept) != 0 {
		t.Errorf("%d requests have not expired", len(e.early.kept))
	}
}
