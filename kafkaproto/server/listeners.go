package server

import (
	"fmt"
	"net"

	"github.com/sluicelog/sluice/kafkaproto/network"
)

func (l *Listener) check(nameTaken bool) error {
	switch {
	case l.Name == "" || nameTaken:
		return fmt.Errorf("server: listener name %q is empty or used twice", l.Name)
	case l.Protocol != Plaintext && l.Protocol != SSL && !l.UsesSASL():
		return fmt.Errorf("server: listener %s: protocol %q is not supported", l.Name, l.Protocol)
	case l.UsesTLS() && l.TLS == nil:
		return fmt.Errorf("server: listener %s: SSL without a TLS configuration", l.Name)
	}
	return nil
}

// AddListener binds a listener and serves it, with the limits of SetListenerLimits. If Options has listeners, Start
// must be called first.
func (s *Server) AddListener(l Listener, maxOpen, perSecond int) error {
	lc := net.ListenConfig{KeepAliveConfig: keepAlive}
	ln, err := network.Listen(s.opt.Network, lc, l.Addr)
	if err != nil {
		return fmt.Errorf("server: listener %s: %w", l.Name, err)
	}
	return s.AddBoundListener(l, ln, maxOpen, perSecond)
}

// AddBoundListener is AddListener for a socket that the caller has bound. The server closes it, also after an error.
func (s *Server) AddBoundListener(l Listener, ln net.Listener, maxOpen, perSecond int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := l.check(s.mu.bound[l.Name] != nil)
	if s.mu.closing {
		err = net.ErrClosed
	}
	if err != nil {
		_ = ln.Close()
		return err
	}
	if s.listeners[l.Name] == nil {
		s.listeners[l.Name] = newListenerState()
	}
	state := s.listeners[l.Name]
	state.changed, state.current, state.maxOpen = true, &l, maxOpen
	setRate(state.accepts, perSecond)
	s.mu.bound[l.Name] = ln
	s.wg.Go(func() { s.acceptLoop(&l, ln) })
	return nil
}

// RemoveListener closes a listener and its connections. Requests in progress still get their responses.
func (s *Server) RemoveListener(name string) {
	s.mu.Lock()
	if ln := s.mu.bound[name]; ln != nil {
		_ = ln.Close()
		delete(s.mu.bound, name)
		s.listeners[name].changed, s.listeners[name].current = true, nil
	}
	s.mu.Unlock()
	for _, c := range s.OpenConns() {
		if c.listener.Name == name && c.listener != &adopted {
			c.stop()
		}
	}
}
