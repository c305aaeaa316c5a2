package assembly

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/share"
)

func TestMemberHoldsNoMoreThanItsLimit(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.produce("a b c d e f g h i")
		q.expect("a b")
		q.expect("")
		q.ack(0, ackAccept)
		q.expect("c")
		q.request.UnknownTags.Set(share.SlotsTag, []byte{0, 0, 0, 3})
		q.expect("d e f g")
	}, "share.member.max.record.locks=2")
}

func TestLocksThatKeepExpiringAreReported(t *testing.T) {
	runQueue(t, func(q *queue) {
		reported := func() bool {
			return slices.ContainsFunc(q.API.Shares.Stuck(), func(s share.Stuck) bool { return s.Cause == share.LocksExpire })
		}
		q.produce("a")
		for round, want := range []bool{false, true} {
			q.expect([]string{"a", "a#2"}[round])
			if time.Sleep(31 * time.Second); reported() != want {
				q.Errorf("after %d expiries: %v", round+1, q.API.Shares.Stuck())
			}
		}
		if q.ackAll(q.expect("a#3"), ackAccept); reported() {
			q.Error("an empty queue is reported")
		}
	})
}
