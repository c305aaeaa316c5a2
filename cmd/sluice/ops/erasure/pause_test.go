package erasure

import (
	"testing"
	"time"
)

func TestADayOfWaitingTakesFewChecks(t *testing.T) {
	began := time.UnixMilli(1)
	end := began.Add(24 * time.Hour)
	for _, goneByMs := range []int64{end.UnixMilli(), 0} {
		checks := 0
		for now := began; now.Before(end); checks++ {
			now = now.Add(Pause([]Remnant{{GoneByMs: goneByMs}}, began, now, now))
		}
		if checks < 24 || checks > 75 {
			t.Errorf("with the deadline %d, a day takes %d checks", goneByMs, checks)
		}
	}
}
