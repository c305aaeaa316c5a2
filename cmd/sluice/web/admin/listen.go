package admin

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/web/httpserver"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// newHTTP returns the server of all addresses. It follows the limits of the broker that is serving.
func (s *Server) newHTTP() *httpserver.Server {
	a := &s.o.Access
	return httpserver.New(httpserver.Options{
		Logger: s.o.Logger, Network: s.o.Network, TLS: a.TLS, MaxConns: a.MaxConns, WriteTimeout: a.WriteTimeout,
		AddressLimit: func(addr netip.Addr) (int, bool) {
			if src := s.source.Load(); src != nil && src.Server != nil {
				return src.Server.ConnLimit(addr)
			}
			return 0, false
		},
		ThrottleAddress: func(addr netip.Addr) (time.Duration, bool) {
			if src := s.source.Load(); src != nil {
				return src.Broker.ThrottleAddress(addr)
			}
			return 0, true
		},
		Evicted: func(addr netip.Addr) {
			if src := s.source.Load(); src != nil {
				src.Broker.ConnectionRejected(server.Rejection{
					Listener: "HTTP", Addr: addr, Reason: server.RefusedTotal, Setting: "sluice.http.max.connections", Evicted: true,
				})
			}
		},
		Accepted: func(listener net.Addr, err error) {
			if src := s.source.Load(); src != nil {
				src.Store.Jobs().Report(jobs.Job{Name: "http_listener", Item: listener.String()}, err)
			}
		},
		HandshakeFailed: func(remote, reason string) {
			if src := s.source.Load(); src != nil {
				src.Broker.Audit.AuthenticationFailed(anonymous(remote, ""), "SSL", reason)
			}
		},
	})
}

// Start binds the addresses. An error is one sentence that names the address and the setting.
func (s *Server) Start() (err error) {
	if s.bound, err = s.listen(s.o.Addrs, "sluice.http.listeners", s.main); err == nil {
		_, err = s.listen(s.o.MonitoringAddrs, "sluice.http.monitoring.listeners", s.monitoring)
	}
	return err
}

func (s *Server) listen(addrs []string, setting string, site httpserver.Site) (bound []net.Addr, err error) {
	for _, addr := range addrs {
		l, err := s.http.Listen(addr, setting, site)
		if err != nil {
			return bound, err
		}
		bound = append(bound, l)

		if tcp, ok := l.(*net.TCPAddr); ok && slices.Contains(s.o.Access.ClearText, addr) {
			s.clearTextPorts.Store(tcp.Port, true)
		}
	}
	return bound, nil
}

// Listen serves another API until Stop, with the limits, logins and quotas of /api/v1. It returns the addresses that it
// has bound, also with an error. The error wraps syscall.EADDRINUSE if an address is in use.
func (s *Server) Listen(service httpserver.Service) ([]net.Addr, error) {
	return s.listen(service.Addrs, service.Setting, s.siteOf(service))
}

func (s *Server) siteOf(service httpserver.Service) httpserver.Site {
	var origins http.CrossOriginProtection
	return httpserver.Site{Reject: service.Reject, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if origins.Check(r) != nil {
			service.Reject(w, http.StatusForbidden, "the request came from another web site")
			return
		}
		c, rejected := s.identify(r, scope{value: RecordsAll}, s.o.Access.allowsHostOfProgram(r))
		if rejected != nil {
			s.setHeaders(w, rejected)
			service.Reject(w, rejected.status, rejected.message)
			return
		}
		err := c.withinQuota(r.Context(), func() { service.Serve(w, r, httpserver.Caller{Actor: c.actor, Expires: c.expires}) })
		if err != nil {
			w.Header().Set("Retry-After", "1")
			service.Reject(w, http.StatusTooManyRequests, *kafkaproto.Message(err))
		}
	})}
}

// quotaTimeout bounds the wait of a request for its caller's request_percentage.
const quotaTimeout = 10 * time.Second

// withinQuota calls work when the caller is within its request_percentage, and charges the time.
func (c *caller) withinQuota(ctx context.Context, work func()) error {
	ctx, cancel := context.WithTimeout(ctx, quotaTimeout)
	defer cancel()
	return c.broker.WithinQuota(ctx, c.actor.Principal.String(), work)
}

func rejectAsProblem(w http.ResponseWriter, status int, message string) {
	code := kerr.ThrottlingQuotaExceeded
	if status == http.StatusServiceUnavailable {
		code = kerr.BrokerNotAvailable
	}
	sayProblem(w, status, code, message)
}
