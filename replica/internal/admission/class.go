package admission

import "time"

// class is a kind of ticket that may pass the queue. Each has its own allowance in a window, so that none crowds out another.
type class uint8

const (
	small class = iota
	large       // one such ticket can fill an allowance
	// sparse is a small ticket of a slow writer. It needs no credit, which heavy writers also save up between two requests.
	sparse
	classes
)

const (
	largeTicket = 256 << 10
	// sparseTicket is the largest sparse ticket, and sparseRate its writer's highest rate in bytes per second.
	sparseTicket, sparseRate = 32 << 10, 64 << 10
)

func classOf(now time.Duration, t *Ticket) class {
	w := t.Writer
	switch {
	case t.Size >= largeTicket:
		return large
	case t.Backlogged:
	case t.Size <= sparseTicket && w.hasWritten && float64(t.Size) <= sparseRate*(now-w.grantedAt).Seconds():
		return sparse
	}
	return small
}
