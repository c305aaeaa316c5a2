package transport

import (
	"net"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// guard closes a connection on which nothing moves for a time. One goroutine arms and disarms it.
// (A deadline would be the machine's time; this is the clock's.)
type guard struct {
	clock clock.Clock
	conn  net.Conn
	after time.Duration
	timer clock.Timer
	armed bool
}

// arm starts the time anew. A nil guard does nothing.
func (g *guard) arm() {
	switch {
	case g == nil:
		return
	case g.timer == nil:
		g.timer = g.clock.AfterFunc(g.after, func() { _ = g.conn.Close() })
	default:
		g.timer.Reset(g.after)
	}
	g.armed = true
}

func (g *guard) disarm() {
	if g != nil && g.armed {
		g.armed = false
		g.timer.Stop()
	}
}
