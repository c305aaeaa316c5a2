package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"syscall"
)

// monitoringListener marks a listener that serves only health and metrics.
type monitoringListener struct{ net.Listener }

// monitoringOnly is the context key that marks the requests of a monitoringListener.
type monitoringOnly struct{}

// Start binds the addresses. An error is one sentence that names the address and the setting.
func (s *Server) Start() error {
	for _, addr := range s.o.Addrs {
		l, err := s.listen(addr, "sluice.http.listeners")
		if err != nil {
			return err
		}
		s.bound = append(s.bound, l.Addr())
		s.accept(l)
	}
	for _, addr := range s.o.MonitoringAddrs {
		l, err := s.listen(addr, "sluice.http.monitoring.listeners")
		if err != nil {
			return err
		}
		s.accept(monitoringListener{l})
	}
	return nil
}

func (s *Server) listen(addr, setting string) (net.Listener, error) {
	addr, encrypted := strings.CutPrefix(addr, "https://")
	if encrypted && s.o.Access.TLS == nil {
		return nil, fmt.Errorf("HTTPS address %s (%s) has no certificate", addr, setting)
	}
	switch l, err := net.Listen("tcp", addr); {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, inUseError{fmt.Errorf("HTTP address %s is in use by another process: give "+
			"%s a free address, or an empty value to disable metrics and health", addr, setting)}
	case err != nil:
		return nil, fmt.Errorf("HTTP address %s (%s) cannot be bound: %w", addr, setting, err)
	case encrypted:
		return tls.NewListener(l, s.o.Access.TLS), nil
	default:
		return l, nil
	}
}

func (s *Server) accept(l net.Listener) {
	s.running.Go(func() {
		if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.o.Logger.Error("HTTP listener failed; restart the broker to serve this address again", "addr", l.Addr().String(), "error", err)
		}
	})
}

// handshakeAuditor moves the TLS handshake errors of net/http to the audit log, which is rate-limited. Otherwise any
// client, and every TCP probe, could fill the broker's log.
type handshakeAuditor struct {
	slog.Handler
	s *Server
}

// Handle implements slog.Handler.
func (h handshakeAuditor) Handle(ctx context.Context, r slog.Record) error {
	rest, ok := strings.CutPrefix(r.Message, "http: TLS handshake error from ")
	if !ok {
		return h.Handler.Handle(ctx, r)
	}
	remote, reason, _ := strings.Cut(rest, ": ")
	if src := h.s.source.Load(); src != nil && reason != "EOF" {
		src.Broker.Audit.AuthenticationFailed(anonymous(remote, ""), "SSL", reason)
	}
	return nil
}

// inUseError is an explained EADDRINUSE.
type inUseError struct{ error }

func (inUseError) Unwrap() error { return syscall.EADDRINUSE }
