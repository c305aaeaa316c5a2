package node

import (
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

const (
	// strandedGather is how long the losses of leadership are collected for one pass over the connections.
	strandedGather = 250 * time.Millisecond
	// strandedGrace is the time that requests get to finish normally. It exceeds the clients' default wait in Fetch.
	strandedGrace = 750 * time.Millisecond
)

// strandedClients disconnects the clients that wait for a hung disk after leadership has moved away. A response is not
// possible: the handler may be blocked in a write, and the outcome of an append is unknown (G5). Clients take a closed
// connection for an unknown outcome, and look for the new leader or coordinator.
type strandedClients struct {
	server    atomic.Pointer[server.Server] // nil until clients are served
	gathering atomic.Bool
}

// leadershipLost schedules the disconnection of clients whose current requests do not finish. It does not block.
func (s *strandedClients) leadershipLost() {
	srv := s.server.Load()
	if srv == nil || s.gathering.Swap(true) {
		return
	}
	clock.System.AfterFunc(strandedGather, func() {
		s.gathering.Store(false)
		cutoff := clock.System.Now()
		clock.System.AfterFunc(strandedGrace, func() {
			srv.CloseUnanswered(cutoff, "leadership moved while the disk is not responding: connection closed; check the device")
		})
	})
}
