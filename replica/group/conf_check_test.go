package group

import (
	"log/slog"
	"math/rand/v2"
	"testing"

	"go.etcd.io/raft/v3"

	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/raftproto"
)

func randomConfChange(rng *rand.Rand) raftdata.ConfChangeV2 {
	cc := raftdata.ConfChangeV2{Transition: raftdata.ConfChangeTransition(rng.IntN(3))}
	for range rng.IntN(3) {
		cc.Changes = append(cc.Changes, raftdata.ConfChangeSingle{Type: raftdata.ConfChangeType(rng.IntN(4)), NodeID: 1 + rng.Uint64N(4)})
	}
	return cc
}

// TestConfCheckAgreesWithRaft applies random changes, starting with the empty configuration of a new replica.
func TestConfCheckAgreesWithRaft(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	outcomes := map[bool]int{}
	for range 100 {
		node, err := raft.NewRawNode(&raft.Config{
			ID: 1, ElectionTick: 10, HeartbeatTick: 1, Storage: raft.NewMemoryStorage(), MaxInflightMsgs: 1,
			Logger: logger{l: slog.New(slog.DiscardHandler)},
		})
		if err != nil {
			t.Fatal(err)
		}

		conf := raftproto.ToConfState(nil)
		panics := func(cc raftdata.ConfChangeV2) (did bool) {
			defer func() { did = recover() != nil }()
			conf = raftproto.ToConfState(node.ApplyConfChange(fromConfChange(cc)))
			return false
		}
		for range 30 {
			before, cc := conf, randomConfChange(rng)
			err, panicked := checkConfChange(before, cc), panics(cc)
			if (err != nil) != panicked {
				t.Fatalf("%+v on %+v: error %v, Raft panics: %v", cc, before, err, panicked)
			}
			outcomes[panicked]++
		}
	}
	if outcomes[true] < 300 || outcomes[false] < 300 {
		t.Errorf("%d changes were applied, and %d rejected", outcomes[false], outcomes[true])
	}
}
