package admin

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/web/console"
	"github.com/sluicelog/sluice/cmd/sluice/web/httpserver"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/network"
)

const (
	// scrapesAtOnce bounds the scrapes that run in parallel; further ones wait.
	scrapesAtOnce = 4
	// stopWithin bounds the wait for answers under way when the server stops: a profile may run for
	// minutes, and nobody's data hangs on it.
	stopWithin = time.Second
)

// Options is what the HTTP side is made of.
type Options struct {
	Addrs   []string // host:port or https://host:port; none serves nothing
	Logger  *slog.Logger
	Version string // of this build
	// Network replaces the kernel's TCP; may be nil.
	Network network.Network
	// State tells how far the broker is; it may be called at any time, from any goroutine.
	State func() State
	// Problems, if set, returns the sorted problems of the node. Unless current is true, it must not wait.
	Problems func(current bool) []health.Problem
	// Restart judges a broker, -1 being this one; known is false when there is none of that number. It is
	// called while the broker serves.
	Restart func(ctx context.Context, node kafkaproto.NodeID) (answer Restart, known bool)
	// Records says who may read records: RecordsLocal, RecordsAll or RecordsNone.
	Records string
	Access  Access
	// MonitoringAddrs are like Addrs, but serve only health and metrics.
	MonitoringAddrs []string
	// MonitoringOnly limits Addrs to health and metrics, with the access rules of the other routes.
	MonitoringOnly bool
	// KeyMaterial, if set, reports the state of the TLS listeners for the metrics.
	KeyMaterial func() []KeyMaterial
	// Console, if set, enables the web console.
	Console *Console
	// BasePath, such as /sluice, precedes the console's links. Addrs serve each route with and without it.
	BasePath string
}

// Server is the HTTP listener.
type Server struct {
	o          Options
	registry   *prometheus.Registry
	collecting chan struct{} // full while a scrape collects
	http       *httpserver.Server
	logins     *httpserver.Logins
	console    *console.Console // nil if it is disabled
	bound      []net.Addr
	source     atomic.Pointer[collector]

	clearTextPorts sync.Map // has the port of each address in Access.ClearText

	main, monitoring httpserver.Site
}

// New makes the server; Start binds it.
func New(o Options) *Server {
	s := &Server{o: o, registry: prometheus.NewRegistry(), collecting: make(chan struct{}, 1)}
	s.registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	s.http, s.logins = s.newHTTP(), httpserver.NewLogins(o.Access.MaxFailedLogins)
	s.main, s.monitoring = s.routes()
	return s
}

// Serve lets /metrics show a broker. With nil it shows none any more.
func (s *Server) Serve(src *Source) {
	var next *collector
	if src != nil {
		if next = newCollector(*src); !s.o.MonitoringOnly {
			next.sampler.start(next)
		}
		next.sampler.console = s.console
		if src.Store != nil {
			next.sampleWrites() // the first scrape then has a ratio
		}
		next.handlePeers()
	}
	if previous := s.source.Swap(next); previous != nil && !s.o.MonitoringOnly {
		previous.sampler.stop()
	}
}

// Addrs are the bound addresses of Options.Addrs, in the same order.
func (s *Server) Addrs() []net.Addr { return s.bound }

// Stop lets answers out for a moment, within ctx, cuts what is left, and waits.
func (s *Server) Stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopWithin)
	defer cancel()
	err := s.http.Stop(ctx)
	s.Serve(nil)
	s.o.Access.SingleSignOn.Close()
	if s.o.Console != nil {
		s.o.Console.Decoder.Close()
	}
	return err
}

const index = `sluice: a log broker that speaks Kafka's protocol

/                  the web console, in a browser
/metrics           Prometheus metrics
/livez             200 while the process responds
/readyz            200 while clients are served
/readyz?verbose    the same, with each check and each problem
/api/v1/openapi.yaml      all routes, including /api/v1/topics, /api/v1/groups and /api/v1/cluster
/api/v1/safe-to-restart   200 while this broker can be stopped (?node=N: another), else 409 with the reason
/api/v1/transactions      transactional ids (?state=prepared: those that wait for their second phase)
/api/v1/transactions/ID   one of them; POST .../prepare and .../complete are the two phases
/api/v1/topics/TOPIC/keys/KEY                  the newest record with a key (?mode=all: every version)
/api/v1/topics/TOPIC/keys?key=KEY              the same, for keys that are not valid in a path
/api/v1/topics/TOPIC/partitions/P/records/OFFSET  the record at an offset
/api/v1/messages/ID                            the record with an id
/debug/pprof/      Go profiles, for loopback peers
`

func (s *Server) routes() (main, monitoring httpserver.Site) {
	mux := http.NewServeMux()
	main = httpserver.Site{Probes: http.NewServeMux(), Handler: mux, Reject: rejectAsProblem}
	monitoring = httpserver.Site{Probes: http.NewServeMux(), Reject: rejectAsProblem}
	monitoring.Handler = monitoring.Probes
	metrics := http.HandlerFunc(s.scrape)
	for pattern, h := range map[string]http.HandlerFunc{
		"GET /metrics": httpserver.Slots(scrapesAtOnce, metrics).ServeHTTP, "GET /readyz": s.readyz, "GET /api/v1/safe-to-restart": s.safeToRestart,
		"GET /livez": func(w http.ResponseWriter, _ *http.Request) { say(w, http.StatusOK, "ok\n") },
	} {
		open := s.o.Access.forMonitors(h)
		monitoring.Probes.Handle(pattern, open)
		switch metrics := s.o.Access.Metrics; {
		case metrics == RecordsAll || pattern == "GET /livez":
		case metrics == "" && pattern == "GET /readyz":
			open = s.guardNames(open, s.o.Access.forMonitors(http.HandlerFunc(s.readyzWithoutNames)))
		case metrics == "":
			open = s.guardNames(open, s.forRemoteMonitors(h))
		case pattern == "GET /readyz":
			open = s.o.Access.forMonitors(http.HandlerFunc(s.readyzWithoutNames))
		default:
			open = s.requireOnCluster(scope{"sluice.http.metrics", metrics, kerr.ClusterAuthorizationFailed}, acl.Describe, h)
		}
		main.Probes.Handle(pattern, open)
		mux.Handle(pattern, open) // for the status 405
	}
	if s.o.MonitoringOnly {
		mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
			say(w, http.StatusNotFound, "this node is a dedicated controller: it serves /metrics, /livez, /readyz and /api/v1/safe-to-restart\n")
		})
		return main, monitoring
	}
	s.transactionRoutes(mux)
	s.recordRoutes(mux)
	s.manageRoutes(mux)
	s.consoleRoutes(mux)
	for path, h := range map[string]http.HandlerFunc{
		"/debug/pprof/": pprof.Index, "/debug/pprof/profile": pprof.Profile,
		"/debug/pprof/trace": pprof.Trace, "/debug/pprof/symbol": pprof.Symbol,
	} {
		mux.Handle(path, loopbackOnly(s.forOperators(h)))
	}
	if base := s.o.BasePath; base != "" {
		outer := http.NewServeMux()
		outer.Handle("/", mux)
		outer.Handle(base+"/", http.StripPrefix(base, mux))
		main.Handler = outer
	}
	return main, monitoring
}

func say(w http.ResponseWriter, code int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	_, _ = w.Write([]byte(text)) // a peer that is gone needs no answer
}

// loopbackOnly keeps profiles, which show memory, from other machines.
func loopbackOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isLocal(r) {
			say(w, http.StatusForbidden, "profiles are available only from a loopback address, without a proxy\n")
			return
		}
		next.ServeHTTP(w, r)
	})
}

// loopback reports whether an address, with or without port, is this machine's own.
func loopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		host = addr
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
