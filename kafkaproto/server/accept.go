package server

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	backoffMin = 5 * time.Millisecond
	backoffMax = time.Second
)

// keepAlive finds peers that vanished without a word, in about two minutes.
var keepAlive = net.KeepAliveConfig{
	Enable: true, Idle: time.Minute, Interval: 15 * time.Second, Count: 4,
}

// Start binds all listeners and accepts. When one can't be bound none stays open.
func (s *Server) Start() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closing || len(s.mu.bound) > 0 {
		return errors.New("server: started twice, or closed")
	}
	lc := net.ListenConfig{KeepAliveConfig: keepAlive}
	for i := range s.opt.Listeners {
		l := &s.opt.Listeners[i]
		ln, err := network.Listen(s.opt.Network, lc, l.Addr)
		if err != nil {
			for name, ln := range s.mu.bound {
				_ = ln.Close()
				delete(s.mu.bound, name)
			}
			return fmt.Errorf("server: listener %s: %w", l.Name, err)
		}
		s.mu.bound[l.Name] = ln
	}
	for i := range s.opt.Listeners {
		l := &s.opt.Listeners[i]
		ln := s.mu.bound[l.Name]
		s.wg.Go(func() { s.acceptLoop(l, ln) })
	}
	return nil
}

// acceptLoop takes connections until the listener is closed. Out of descriptors, or whatever else
// ails the kernel, it tries again later and later; it never gives up.
func (s *Server) acceptLoop(l *Listener, ln net.Listener) {
	wait := time.Duration(0)
	var logged time.Time
	for {
		nc, err := ln.Accept()
		if err == nil {
			wait = 0
			s.paceAccept(l)
			s.admit(l, nc)
			continue
		}
		if errors.Is(err, net.ErrClosed) {
			return
		}
		wait = min(max(2*wait, backoffMin), backoffMax)
		if now := time.Now(); now.Sub(logged) >= strayInterval {
			logged = now
			s.logger.Error("failed to accept a client connection; retrying; check the open file limit", "listener", l.Name, "error", err, "wait", wait)
		}
		if !task.Pause(clock.System, wait, s.quit) {
			return
		}
	}
}

// ServeConn serves a connection that is open already, as if it had come in on the named listener.
// The limits hold for it too; one that is over them is closed.
func (s *Server) ServeConn(listener string, nc net.Conn) error {
	for i := range s.opt.Listeners {
		if l := &s.opt.Listeners[i]; l.Name == listener {
			s.admit(l, nc)
			return nil
		}
	}
	return fmt.Errorf("server: no listener %q", listener)
}

// admit starts the connection, or closes it when it is one too many.
func (s *Server) admit(l *Listener, nc net.Conn) {
	ip := remoteIP(nc)
	c := &Conn{
		srv: s, listener: l, peer: ip, raw: nc, owner: memory.OwnerOf(anonymous, ip),
		quit: make(chan struct{}), gone: make(chan struct{}), wake: make(chan struct{}, 1),
	}
	c.room.L, c.mu.received = &c.mu.Mutex, time.Now()
	c.backlog.agedAt = c.mu.received
	c.in.buf = make([]byte, readMin)
	c.maxFrame.Store(int64(s.opt.MaxRequestBytes))
	if t, ok := nc.(*net.TCPConn); ok {
		s.tune(t)
		if s.opt.RecvBuffer <= 0 {
			c.inBuffer.socket = newTunedSocket(t)
		}
		if !l.UsesTLS() {
			c.tcp = t
		}
	}
	why, setting, victim := s.register(c)
	if victim != nil {
		victim.evict(setting)
	}
	if why == "" {
		return
	}
	if why != refusedClosing {
		c.reject(why, setting, false)
		s.strays.log(slog.LevelWarn, ip, "too many connections: new connection closed; raise the limit or look for a connection leak",
			"listener", l.Name, "peer", nc.RemoteAddr().String(), "limit", setting)
	}
	_ = nc.Close()
}

// tune sets what a socket needs; TCP_NODELAY is Go's default.
func (s *Server) tune(t *net.TCPConn) {
	_ = t.SetKeepAliveConfig(keepAlive) // AddBoundListener's socket may have other values
	if s.opt.SendBuffer > 0 {
		_ = t.SetWriteBuffer(s.opt.SendBuffer)
	}
	if s.opt.RecvBuffer > 0 {
		_ = t.SetReadBuffer(s.opt.RecvBuffer)
	}
}

// refusedClosing is register's answer while the server ends; nobody is told.
const refusedClosing Refusal = "closing"

// register counts c and starts its reader, or says why not. The caller must evict the victim. The setting is the limit
// that was reached.
func (s *Server) register(c *Conn) (why Refusal, setting string, victim *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	listener := s.listeners[c.listener.Name]
	switch {
	case s.mu.closing, listener.changed && listener.current != c.listener && c.listener != &adopted:
		return refusedClosing, "", nil
	case listener.open >= listener.maxOpen:
		return RefusedTotal, "listener.name." + strings.ToLower(c.listener.Name) + ".max.connections", nil
	}
	if limit, limited := s.connLimit(c.peer); c.peer.IsValid() && limited && s.mu.perIP[c.peer] >= limit {
		if _, own := s.mu.maxOf[c.peer]; own {
			return RefusedPerIP, "max.connections.per.ip.overrides", nil
		}
		return RefusedPerIP, "max.connections.per.ip", nil
	}
	h := &s.mu.shares
	switch {
	case s.mu.maxConns > 0 && len(h.all)+s.mu.adopted >= s.mu.maxConns:
		if setting, victim = "max.connections", h.victim(c.owner, false); victim != nil && victim.owner == c.owner {
			victim = nil // As in Kafka, the client that has reached the limit is refused.
		}
	case c.listener != &adopted && h.exceeded(1, c.idleBytes()) != "":
		setting, victim = h.exceeded(1, c.idleBytes()), h.victim(c.owner, true)
	}
	if victim != nil {
		h.remove(victim)
		defer s.shedLocked() // The victim may take less memory.
	} else if setting != "" {
		return RefusedTotal, setting, nil
	}
	if c.listener == &adopted {
		s.mu.adopted++
	} else {
		h.add(c)
	}
	listener.open++
	s.mu.lastID++
	c.id = s.mu.lastID
	s.mu.conns[c] = struct{}{}
	s.mu.perIP[c.peer]++
	s.observer.ConnOpened(c.listener)
	s.wg.Go(c.run)
	return "", setting, victim
}

// forget is the last thing a connection's reader does.
func (s *Server) forget(c *Conn) {
	s.mu.Lock()
	delete(s.mu.conns, c)
	if s.mu.shares.remove(c); c.listener == &adopted {
		s.mu.adopted--
	}
	s.listeners[c.listener.Name].open--
	if s.mu.perIP[c.peer]--; s.mu.perIP[c.peer] == 0 {
		delete(s.mu.perIP, c.peer)
	}
	s.mu.Unlock()
	s.observer.ConnClosed(c.listener)
}
