package group

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
)

// resignedWorld has one offset of topic t, in a partition that another broker now leads.
func resignedWorld(t *testing.T) *world {
	w := newWorld()
	t.Cleanup(func() { w.svc.Close() })
	w.addTopic(OffsetsTopic, 1)
	w.addTopic("t", 1)
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version = 8
	req.Group = "g"
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5}}}}
	w.svc.OffsetCommit(nil, req, func(*kmsg.OffsetCommitResponse) {})
	wantStoredOffsets(t, w, 1)

	w.svc.Resign(0)
	w.away = kerr.NotCoordinator
	return w
}

func wantStoredOffsets(t *testing.T, w *world, want int) {
	t.Helper()
	got := -1
	w.svc.rt.Inspect(0, func(m coord.Machine[input, any]) { got = len(m.(*Machine).offsets.Keys("g", "")) }, func(bool) {})
	if got != want {
		t.Errorf("%d offsets are stored, want %d", got, want)
	}
}

func TestDeletionIsNotRetriedButFoundByTheNextLoad(t *testing.T) {
	w := resignedWorld(t)
	w.svc.TopicDeleted("t", w.dropTopic("t"))
	w.away = nil
	loads := w.svc.Counters().Loads.Load()
	w.clock.Advance(time.Hour)
	if w.svc.Counters().Loads.Load() != loads {
		t.Error("a retry has loaded the partition")
	}

	w.svc.Lead(0)
	wantStoredOffsets(t, w, 0)
}

func TestSweepKeepsOffsetsOfATopicThatIsNotKnownYet(t *testing.T) {
	w := resignedWorld(t)
	current := w.topics
	w.dropTopic("t")
	w.svc.o.Refresh = func(done func(error)) {
		w.topics = current
		done(nil)
	}
	w.away = nil
	w.svc.Lead(0)
	wantStoredOffsets(t, w, 1)
}

func TestSweepWithoutAControllerIsRepeated(t *testing.T) {
	w := resignedWorld(t)
	w.dropTopic("t")
	failure := errors.New("no controller")
	w.svc.o.Refresh = func(done func(error)) { done(failure) }
	w.away = nil
	w.svc.Lead(0)
	wantStoredOffsets(t, w, 1)

	failure = nil
	w.clock.Advance(time.Duration(w.cfg.RetentionCheckMs) * time.Millisecond)
	wantStoredOffsets(t, w, 0)
}
