package mirror

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// The source writes one record a second. The copy follows with a lag, and its leader changes at random.
func TestHorizonExpiresBeforeTombstones(t *testing.T) {
	const startMs, retention = 1 << 40, 100
	rapid.Check(t, func(t *rapid.T) {
		stored := meta.MirrorCheckpoint{TimeMs: startMs, RetentionMs: retention * 1000}
		lag, failover := rapid.Int64Range(0, 2*retention).Draw(t, "lag"), rapid.Int64Range(0, 1000).Draw(t, "failover")
		var h horizon
		for second := range int64(500) {
			nowMs, copied := startMs+second*1000, max(second-lag, 0)
			if second == failover {
				h = horizon{}
			}
			h.adopt(stored, kafkaproto.Offset(copied))
			h.observe(meta.MirrorCheckpoint{Offset: second, TimeMs: nowMs, RetentionMs: retention * 1000}, kafkaproto.Offset(copied))
			if h.supersedes(stored) {
				stored = h.reached
			}
			tolerated := int64(retention * 8 / 10)
			if second >= failover { // the new leader has lost the pending ends, so the lag counts twice
				tolerated = retention * 3 / 10
			}
			behind, expired := second-copied, h.expired(nowMs)
			if behind >= retention && !expired || behind < tolerated && expired || len(h.pending) > horizonSteps {
				t.Fatalf("at %d s, %d s behind: expired is %t with %+v", second, behind, expired, h)
			}
		}
	})
}

func TestHorizonIsConservative(t *testing.T) {
	stored := meta.MirrorCheckpoint{Offset: 10, TimeMs: 1 << 40, RetentionMs: 100_000}
	var h horizon
	if h.adopt(stored, 9); !h.expired(stored.TimeMs) {
		t.Error("a log that lost its tail used the checkpoint")
	}
	h.adopt(stored, 10)
	h.limit(10)
	h.adopt(stored, 10)
	if h.limit(100_000); !h.expired(stored.TimeMs+10) || !h.supersedes(stored) {
		t.Error("the lowest retention must apply and be stored")
	}
}
