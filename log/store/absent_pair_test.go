package store

import (
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/journal"
)

// The recovery point trails acknowledged writes, so the survivor of two replicas must not restart empty even if it is zero.
func TestSoleVoterWithoutDirectoryIsOffline(t *testing.T) {
	g := &journal.GroupState{
		HardState: journal.HardState{Term: 2},
		Conf:      journal.Conf{Index: 3, State: journal.ConfState{Voters: []uint64{1}, Learners: []uint64{2}}},
	}
	if err := lostDirectory(g); !kafkaproto.IsCorrupt(err) {
		t.Errorf("got %v, want corruption", err)
	}
}
