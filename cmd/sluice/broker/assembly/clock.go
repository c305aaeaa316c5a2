package assembly

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// clockWrongAfter keeps a step of all clocks, which the heartbeats take seconds to show, from counting as a problem.
const clockWrongAfter = 8 * time.Second

// clockWatch compares the broker's clock with those in the heartbeats, and reports a lasting difference.
type clockWatch struct {
	host.Quiet
	clock  *clock.Compared
	logger *slog.Logger
	node   kafkaproto.NodeID

	agreedAt time.Duration // monotonic; only compare uses it
	wrong    atomic.Bool
}

// compare is member.Options.OnClocks.
func (w *clockWatch) compare(othersMs []int64, complete bool) {
	w.clock.Compare(othersMs, complete)
	now := w.clock.Steady()
	_, known := clock.Skew(w.clock)
	switch {
	case clock.Trusted(w.clock):
		if w.agreedAt = now; w.wrong.Swap(false) {
			w.logger.Info("this broker's clock agrees with the cluster again")
		}
	case !complete && !known:
		w.agreedAt = now
	case now-w.agreedAt >= clockWrongAfter && !w.wrong.Swap(true):
		w.logger.Warn("this broker expires data by the earliest clock, which may be late; synchronize the clocks", "error", w.difference())
	}
}

func (w *clockWatch) difference() string {
	ahead, known := clock.Skew(w.clock)
	if !known {
		return fmt.Sprintf("the clock of node %d differs from others by more than %v, and no majority agrees", w.node, clock.MaxSkew)
	}
	direction := "ahead of"
	if ahead < 0 {
		direction = "behind"
	}
	return fmt.Sprintf("the clock of node %d is %v %s the majority", w.node, ahead.Abs().Round(time.Second), direction)
}

// Problems implements host.Part.
func (w *clockWatch) Problems() []health.Problem {
	if !w.wrong.Load() {
		return nil
	}
	return []health.Problem{{
		Kind:   "clock_skew",
		Text:   w.difference() + ", which can delay deletion by that difference",
		Remedy: fmt.Sprintf("synchronize the clock of node %d, for example with NTP; if it is right and the other nodes are down, start one or restart this node", w.node),
	}}
}

// Close implements host.Part.
func (*clockWatch) Close() {}
