package member

import (
	"time"

	"github.com/sluicelog/sluice/replica/liveness"
)

// quorumWarningAfter lets brokers that have just registered connect. Until then they count as unreachable.
// It delays only a log line, so it need not follow the distance.
const quorumWarningAfter = 5 * time.Second

// quorumWarning reports a lost majority once the loss has lasted.
type quorumWarning struct {
	pending bool
	since   time.Duration // on the monotonic clock
}

// due takes each output of the liveness machine, and reports whether to warn now.
func (w *quorumWarning) due(out *liveness.Output, now time.Duration) bool {
	switch out.Quorum {
	case liveness.QuorumLost:
		*w = quorumWarning{pending: true, since: now}
	case liveness.QuorumBack:
		w.pending = false
	}

	if !w.pending || now-w.since < quorumWarningAfter {
		return false
	}
	w.pending = false
	return true
}
