package member

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/replica/liveness"
)

func TestQuorumWarningNeedsLastingLoss(t *testing.T) {
	lost, back := liveness.Output{Quorum: liveness.QuorumLost}, liveness.Output{Quorum: liveness.QuorumBack}
	var w quorumWarning
	for _, step := range []struct {
		at   time.Duration
		out  liveness.Output
		warn bool
	}{
		{at: 0, out: lost},
		{at: time.Second, out: back},
		{at: time.Minute},
		{at: 2 * time.Minute, out: lost},
		{at: 2*time.Minute + quorumWarningAfter, warn: true},
		{at: 3 * time.Minute},
	} {
		if got := w.due(&step.out, step.at); got != step.warn {
			t.Errorf("at %v: warning %v", step.at, got)
		}
	}
}
