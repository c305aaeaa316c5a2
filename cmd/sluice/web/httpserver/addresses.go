package httpserver

import (
	"fmt"
	"math"
	"net/http"
	"net/netip"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// AddrOf returns the IP address of a request's sender.
func AddrOf(r *http.Request) netip.Addr { return parseAddr(r.RemoteAddr) }

func parseAddr(hostPort string) netip.Addr {
	remote, _ := netip.ParseAddrPort(hostPort) // Clients without an IP address share the zero value.
	return remote.Addr().Unmap().WithZone("")
}

// addresses counts the requests in progress by client address.
type addresses struct {
	mu       sync.Mutex
	requests map[netip.Addr]int
}

func (a *addresses) enter(addr netip.Addr, limit int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.requests[addr] >= limit {
		return false
	}
	if a.requests == nil {
		a.requests = map[netip.Addr]int{}
	}
	a.requests[addr]++
	return true
}

func (a *addresses) leave(addr netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.requests[addr]--; a.requests[addr] == 0 {
		delete(a.requests, addr)
	}
}

// admit applies Kafka's limits per address. They apply to a request and not in the accept loop, because only the request
// shows that a connection is not a probe's. After a nil error the caller must call addresses.leave.
func (s *Server) admit(r *http.Request, c *conn) error {
	addr, limit := AddrOf(r), math.MaxInt
	if s.o.ThrottleAddress != nil && !c.charged.Swap(true) {
		delay, ok := s.o.ThrottleAddress(addr)
		if !ok {
			return fmt.Errorf("%s exceeds its connection_creation_rate quota: reuse connections, or raise the quota", addr)
		}
		_ = task.Sleep(r.Context(), clock.System, delay) // The handler notices a client that has left.
	}
	if s.o.AddressLimit != nil {
		if n, limited := s.o.AddressLimit(addr); limited {
			limit = n
		}
	}
	if !s.addresses.enter(addr, limit) {
		return fmt.Errorf("%s may have %d requests in progress: try again, or raise max.connections.per.ip or its overrides", addr, limit)
	}
	return nil
}
