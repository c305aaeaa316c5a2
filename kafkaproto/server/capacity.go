package server

import (
	"cmp"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto/capacity"
)

// Capacity reports each limit on open connections.
func (s *Server) Capacity(sink capacity.Sink) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := &s.mu.shares
	report := func(setting, listener string, used, most int64) {
		use := capacity.Use{Limit: capacity.Connections, Detail: setting, Used: used, Max: most}
		if use.Near() {
			use.User = h.largest(listener)
		}
		sink(use)
	}

	report("max.connections", "", int64(len(h.all)+s.mu.adopted), int64(s.mu.maxConns))
	report(h.setting, "", int64(len(h.all)), int64(h.capacity))
	report(h.memorySetting, "", h.bytes, h.memory)
	for name, l := range s.listeners {
		report("listener.name."+strings.ToLower(name)+".max.connections", name, int64(l.open), int64(l.maxOpen))
	}

	for addr, open := range s.mu.perIP {
		limit, _ := s.connLimit(addr)
		use := capacity.Use{Limit: capacity.Connections, Detail: "max.connections.per.ip", Used: int64(open), Max: int64(limit)}
		if use.Near() {
			use.User = addr.String()
		}
		if addr.IsValid() {
			sink(use)
		}
	}
}

// largest returns the principal, or the address of anonymous clients, with most connections to a listener or to all.
func (h *shares) largest(listener string) string {
	users := capacity.Tally{}
	for c := range h.all {
		if c.peer.IsValid() && (listener == "" || c.listener.Name == listener) {
			users[cmp.Or(c.owner.Principal(), c.peer.String())]++
		}
	}

	user, _ := users.Largest()
	return user
}
