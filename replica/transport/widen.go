package transport

import (
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// A stream carries one window for each round trip. From feature level 10 a reader may grant more credit than it has
// read, which widens the window. An older sender would close the connection.
const (
	// maxWindow is twice what Linux lets a connection have in flight by default, because credit returns in steps.
	maxWindow = 8 << 20
	// wideRate is the rate, in bytes per second, for which a window is widened.
	wideRate = 256 << 20
	// maxWidening bounds the memory that all streams of a broker have beyond their first windows.
	maxWidening = 32 << 20
)

// SetRoundTrip reports the network's round trip to a peer, or zero if it is unknown. The windows of streams follow it.
func (t *TCP) SetRoundTrip(n kafkaproto.NodeID, roundTrip time.Duration) {
	t.traffic.with(n).roundTrip.Store(int64(roundTrip))
}

// widen returns the additional credit that the distance calls for, as far as memory allows.
func (s *stream) widen() int {
	p := s.l.p
	roundTrip := time.Duration(p.traffic.roundTrip.Load())
	wanted := min(int(roundTrip.Seconds()*wideRate), maxWindow) - window
	if wanted <= 0 {
		return 0
	}

	p.t.mu.Lock()
	defer p.t.mu.Unlock()
	if s.closed || p.t.mu.level < feature.Level10 {
		return 0
	}
	more := max(min(wanted-s.widened, maxWidening-p.t.mu.widened), 0)
	s.widened += more
	p.t.mu.widened += more
	return more
}

// narrow returns what widen has taken.
func (s *stream) narrow() {
	t := s.l.p.t
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.widened -= s.widened
	s.widened = 0
	s.closed = true
}
