package coordinator

import (
	"testing"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/salvage"
)

// ledLog is a log in one leader epoch.
type ledLog struct {
	coord.Log
	epoch kafkaproto.LeaderEpoch
}

func (l ledLog) LeaderEpoch() kafkaproto.LeaderEpoch { return l.epoch }

func (l ledLog) Append(b batch.Batch, now int64, relaxed bool) (kafkaproto.Offset, error) {
	b.SetLeaderEpoch(l.epoch)
	return l.Log.Append(b, now, relaxed)
}

func TestProducerIDChangesOnceAfterARecovery(t *testing.T) {
	o := newOffice(t)
	options := o.s.o
	open, last := options.Open, make(map[string]coord.Producer)
	const recovered = 2 + salvage.TermGap
	for n, step := range []struct {
		epoch kafkaproto.LeaderEpoch
		id    string
		newID bool
	}{
		{1, "a", true}, {1, "b", true}, {2, "a", false},
		{recovered, "a", true}, {recovered, "a", false}, {recovered + 1, "a", false},
		{recovered + 1, "b", true}, {recovered + 2, "b", false},
	} {
		o.s.Close()
		options.Open = func(p int32) (coord.Log, error) {
			log, err := open(p)
			return ledLog{log, step.epoch}, err
		}
		o.s = New(options)
		got, err := o.init(step.id)
		if before, known := last[step.id]; err != nil || (!known || got.ID != before.ID) != step.newID {
			t.Fatalf("step %d: got %v after %v, %v", n, got, before, err)
		}
		last[step.id] = got
	}
}
