package httpserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/httpbudget"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	headerTimeout  = 10 * time.Second
	requestTimeout = 30 * time.Second // for reading the headers and the body
	idleTimeout    = 2 * time.Minute
	maxHeaderBytes = 32 << 10 // A token with 16 KiB of groups has about 24 KiB.
)

// Options apply to all addresses of a Server.
type Options struct {
	Logger *slog.Logger
	// Network replaces the kernel's TCP; may be nil.
	Network network.Network
	// TLS is used by the addresses that start with https://.
	TLS *tls.Config
	// MaxConns bounds the connections of each port; 0 means no limit.
	MaxConns int
	// WriteTimeout bounds the wait for a client to read the next part of a response; 0 means no limit.
	WriteTimeout time.Duration
	// AddressLimit returns max.connections.per.ip for an address, if it has a limit.
	AddressLimit func(netip.Addr) (limit int, limited bool)
	// ThrottleAddress charges a connection to connection_creation_rate, and returns its delay or rejects it.
	ThrottleAddress func(netip.Addr) (delay time.Duration, ok bool)
	// Evicted reports the client of a connection that MaxConns has closed, unless it was idle; may be nil.
	Evicted func(netip.Addr)
	// HandshakeFailed reports a failed TLS handshake.
	HandshakeFailed func(remoteAddr, reason string)
	// Accepted reports the result of each attempt to accept a connection; may be nil.
	Accepted func(listener net.Addr, err error)
}

// Site is what an address serves.
type Site struct {
	// Probes, if set, has the routes that are exempt from the limits per address.
	Probes *http.ServeMux
	// Handler serves all other requests.
	Handler http.Handler
	Reject  Reject
}

// Server serves any number of addresses.
type Server struct {
	o         Options
	addresses addresses
	dropped   atomic.Int64
	running   sync.WaitGroup // accept loops and connections

	mu      sync.Mutex
	servers []*http.Server
}

// New returns a server without addresses.
func New(o Options) *Server { return &Server{o: o} }

// Dropped counts the connections that were closed because of Options.MaxConns.
func (s *Server) Dropped() int64 { return s.dropped.Load() }

func (s *Server) drop(c *conn) {
	s.dropped.Add(1)
	if activity, _ := c.state(); activity != idle && s.o.Evicted != nil {
		s.o.Evicted(c.addr)
	}
}

// Listen binds an address and serves a site on it until Stop. An error is one sentence that names the address and its
// setting. It wraps syscall.EADDRINUSE if the address is in use.
func (s *Server) Listen(addr, setting string, site Site) (net.Addr, error) {
	addr, encrypted := strings.CutPrefix(addr, "https://")
	if encrypted && s.o.TLS == nil {
		return nil, fmt.Errorf("HTTPS address %s (%s) has no certificate", addr, setting)
	}
	l, err := network.Listen(s.o.Network, net.ListenConfig{}, addr)
	if errors.Is(err, syscall.EADDRINUSE) {
		disabled := "it"
		if site.Probes != nil {
			disabled = "metrics and health"
		}
		return nil, inUseError{fmt.Errorf("HTTP address %s is in use by another process: give "+
			"%s a free address, or an empty value to disable %s", addr, setting, disabled)}
	} else if err != nil {
		return nil, fmt.Errorf("HTTP address %s (%s) cannot be bound: %w", addr, setting, err)
	}
	s.serve(l, encrypted, site)
	return l.Addr(), nil
}

func (s *Server) serve(l net.Listener, encrypted bool, site Site) {
	l = persistentListener{Listener: l, report: s.o.Accepted}
	l = newPort(l, s.o.MaxConns, s.o.WriteTimeout, s.drop)
	if encrypted {
		l = tls.NewListener(l, s.o.TLS)
	}
	server := &http.Server{
		Handler: s.Handler(site), ConnState: s.connState, ConnContext: withConn,
		ReadHeaderTimeout: headerTimeout, ReadTimeout: requestTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes,
		ErrorLog:  slog.NewLogLogger(handshakeFilter{s.o.Logger.Handler(), s.o.HandshakeFailed}, slog.LevelWarn),
		Protocols: new(http.Protocols),
	}
	server.Protocols.SetHTTP1(true) // The limits assume one request at a time on a connection.
	s.mu.Lock()
	defer s.mu.Unlock()
	s.servers = append(s.servers, server)
	s.running.Go(func() {
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.o.Logger.Error("HTTP listener failed; restart the broker to serve this address again", "addr", l.Addr().String(), "error", err)
		}
	})
}

// Handler returns the handler that Listen uses for a site.
func (s *Server) Handler(site Site) http.Handler {
	reject := func(w http.ResponseWriter, _ *http.Request, reason error) {
		site.Reject(w, http.StatusServiceUnavailable, reason.Error())
	}
	probes, handler := httpbudget.Wrap(site.Probes, reject), httpbudget.Wrap(site.Handler, reject)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := connOf(r)
		c.enter(working)
		defer c.enter(waiting) // net/http still reads the rest of the body and flushes the response.
		if r.Body != nil && r.Body != http.NoBody {
			r = r.WithContext(r.Context()) // A copy, because net/http depends on the type of the original's body.
			r.Body = &body{r.Body, c}
		}
		w.Header().Set("X-Content-Type-Options", "nosniff")
		if site.Probes != nil {
			if _, pattern := site.Probes.Handler(r); pattern != "" {
				if r.ContentLength != 0 { // Otherwise net/http would wait for the body while a scrape holds its slot.
					w.Header().Set("Connection", "close")
				}
				probes.ServeHTTP(w, r)
				return
			}
		}
		if err := s.admit(r, c); err != nil {
			w.Header().Set("Connection", "close")
			w.Header().Set("Retry-After", "1")
			site.Reject(w, http.StatusTooManyRequests, err.Error())
			return
		}
		defer s.addresses.leave(AddrOf(r))
		handler.ServeHTTP(w, r)
	})
}

// connState lets Stop wait for connections: an accept loop reports the first state, and a connection's goroutine the last.
func (s *Server) connState(c net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		s.running.Add(1)
	case http.StateIdle:
		unwrap(c).enter(idle)
	case http.StateClosed, http.StateHijacked:
		s.running.Done()
	}
}

// Stop lets requests finish until ctx ends, closes the remaining connections and waits for their handlers.
func (s *Server) Stop(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	errs := make([]error, len(s.servers))
	task.Parallel(ctx, len(s.servers), func(i int) {
		if errs[i] = s.servers[i].Shutdown(ctx); errs[i] != nil && ctx.Err() != nil {
			errs[i] = s.servers[i].Close()
		}
	})
	s.running.Wait()
	return errors.Join(errs...)
}

// handshakeFilter takes the TLS handshake errors of net/http out of the log, which any client or TCP probe could fill.
type handshakeFilter struct {
	slog.Handler
	report func(remoteAddr, reason string)
}

// Handle implements slog.Handler.
func (h handshakeFilter) Handle(ctx context.Context, r slog.Record) error {
	rest, ok := strings.CutPrefix(r.Message, "http: TLS handshake error from ")
	if !ok {
		return h.Handler.Handle(ctx, r)
	}
	if remote, reason, _ := strings.Cut(rest, ": "); h.report != nil && reason != "EOF" {
		h.report(remote, reason)
	}
	return nil
}

// inUseError is an explained EADDRINUSE.
type inUseError struct{ error }

func (inUseError) Unwrap() error { return syscall.EADDRINUSE }
