package acked

import (
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/history"
)

// recoveredLog lost the offsets from 60 on in epoch 3, and has 200 offsets in epoch 10004.
type recoveredLog struct{}

func (recoveredLog) ID() kafkaproto.PartitionID          { return partition }
func (recoveredLog) LeaderEpoch() kafkaproto.LeaderEpoch { return 10_004 }

func (recoveredLog) EpochEnd(e kafkaproto.LeaderEpoch) (kafkaproto.LeaderEpoch, kafkaproto.Offset) {
	switch {
	case e < 0 || e > 10_004:
		return kafkaproto.NoEpoch, -1
	case e < 10_004:
		return 3, 60
	}
	return e, 200
}

func (l recoveredLog) HistoryEnd(e kafkaproto.LeaderEpoch) kafkaproto.Offset {
	_, end := l.EpochEnd(e)
	return end
}

func TestUnprovenOffsetCountsOnceItChanges(t *testing.T) {
	for epoch, first := range map[kafkaproto.LeaderEpoch]kafkaproto.Offset{-1: 60, 0: 60, 20_000: 0} {
		seen := make(unproven)
		for i, step := range []struct{ committed, want kafkaproto.Offset }{{100, first}, {100, first}, {70, 70}, {100, 100}} {
			at := position{Position: history.Position{Offset: step.committed, Epoch: epoch}}
			if got := seen.cut(recoveredLog{}, "g", at); got != step.want {
				t.Errorf("epoch %d, step %d: cut to %d, want %d", epoch, i, got, step.want)
			}
		}
	}
}

// restartedLog was relaxed when it lost the offsets from 60 on, so its epochs have no gap.
type restartedLog struct{ recoveredLog }

func (restartedLog) LeaderEpoch() kafkaproto.LeaderEpoch { return 4 }

func TestOffsetWithAnEpochIsAlwaysCut(t *testing.T) {
	for _, share := range []bool{false, true} {
		if got := make(unproven).cut(restartedLog{}, "g", position{history.Position{Offset: 100, Epoch: 3}, share}); got != 60 {
			t.Errorf("share %t: cut to %d, want 60", share, got)
		}
	}
}
