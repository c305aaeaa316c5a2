package admin

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/web/httpserver"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// route is the way of a request to the broker.
type route struct {
	peer, own string // the ends of the connection
	origin    string // of the URL
	header    string
	http10    bool
}

const (
	ownLoopback = "127.0.0.1:8080"
	ownAddress  = "10.1.2.1:8080"
	gateway     = "172.17.0.1"
)

var (
	direct        = route{peer: here, own: ownLoopback, origin: "http://localhost:8080"}
	tunnel        = route{peer: "[::1]:4000", own: "[::1]:8080", origin: "http://127.0.0.1:18080"}
	namedProxy    = route{peer: here, own: ownLoopback, origin: "http://tools.example.com"}
	bareProxy     = route{peer: here, own: ownLoopback, origin: "http://127.0.0.1:8080", http10: true}
	sidecar       = route{peer: "127.0.0.6:4000", own: ownAddress, origin: "http://localhost:8080"}
	publishedPort = route{peer: gateway + ":4000", own: ownAddress, origin: "http://localhost:18080"}
	distant       = route{peer: there, own: ownAddress, origin: "http://" + ownAddress}
	distantTLS    = route{peer: there, own: ownAddress, origin: "https://" + ownAddress}
)

func (via route) request(method, path, body string) *http.Request {
	own := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(via.own))
	ctx := context.WithValue(context.Background(), http.LocalAddrContextKey, own)
	r := httptest.NewRequestWithContext(ctx, method, via.origin+path, strings.NewReader(body))
	r.RemoteAddr = via.peer
	if via.header != "" {
		r.Header.Set(via.header, "192.0.2.7")
	}
	if via.http10 {
		r.ProtoMinor = 0
	}
	return r
}

func (s *Server) respond(site httpserver.Site, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	s.http.Handler(site).ServeHTTP(w, r)
	return w
}

func TestProxiedRequestsAreRemote(t *testing.T) {
	type rights struct{ local, withAllowRemote bool }
	cases := map[route]rights{
		direct:        {local: true, withAllowRemote: true},
		tunnel:        {local: true, withAllowRemote: true},
		namedProxy:    {withAllowRemote: true},
		bareProxy:     {withAllowRemote: true},
		sidecar:       {},
		publishedPort: {},
		distant:       {},
	}
	for _, header := range []string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-IP"} {
		forwarded := direct
		forwarded.header = header
		cases[forwarded] = rights{withAllowRemote: true}
	}

	for _, allowRemote := range []bool{false, true} {
		s := New(Options{
			Logger: slog.New(slog.DiscardHandler), Records: RecordsLocal, Console: &Console{},
			Access: Access{AllowedHosts: []string{"tools.example.com"}, AllowRemote: allowRemote},
		})
		s.source.Store(&collector{Source: Source{Broker: &api.Broker{}}})

		for via, want := range cases {
			usesAPI := want.local || (allowRemote && want.withAllowRemote)
			for path, admitted := range map[string]bool{
				"/api/v1/topics": usesAPI, "/api/v1/messages/malformed": usesAPI,
				"/topics": want.local || allowRemote, "/debug/pprof/": want.local,
			} {
				if w := s.respond(s.main, via.request(http.MethodGet, path, "")); (w.Code != http.StatusForbidden) != admitted {
					t.Errorf("%s via %+v, allow.remote=%v: status %d", path, via, allowRemote, w.Code)
				}
			}
		}
	}
}

// securedServer has the user alice, and a health check that names a group.
func securedServer(t *testing.T, access Access) *Server {
	static, _, err := config.NewStatic(config.Layer{Values: map[string]string{
		"listeners": "SASL_SSL://:1", "ssl.keystore.location": "unused", "sasl.enabled.mechanisms": "PLAIN",
		"connection.failed.authentication.delay.ms":     "0",
		"listener.name.sasl_ssl.plain.sasl.jaas.config": authn.PlainModule + ` required user_alice="a";`,
	}})
	if err != nil {
		t.Fatal(err)
	}
	logger := slog.New(slog.DiscardHandler)
	users, err := authn.Load(t.Context(), authn.Options{Static: static, Clock: clock.System, Logger: logger, Image: meta.Empty})
	if err != nil {
		t.Fatal(err)
	}

	access.SASL = true
	access.LoginRequired = true
	access.AllowedHosts = []string{"tools.example.com"}
	s := New(Options{
		Logger: logger, Access: access, Console: &Console{},
		State: func() State { return State{Broker: Running, Checks: []Check{{Name: "lag", Note: "group layoffs"}}} },
	})
	s.source.Store(&collector{Source: Source{Broker: &api.Broker{Authn: users}}})
	return s
}

func TestNoLoginInClearText(t *testing.T) {
	s := securedServer(t, Access{LoginsUseTLS: true, ContainerHost: netip.MustParseAddr(gateway)})
	s.clearTextPorts.Store(8088, true)
	registry := s.siteOf(httpserver.Service{
		Reject: say,
		Serve:  func(http.ResponseWriter, *http.Request, httpserver.Caller) {},
	})

	permittedPort, claimsLocalhost, throughHost := distant, distant, publishedPort
	permittedPort.own = "10.1.2.1:8088"
	claimsLocalhost.origin = direct.origin
	throughHost.origin = distant.origin

	for via, takesLogin := range map[route]bool{
		direct: true, tunnel: true, namedProxy: true, sidecar: true, publishedPort: true, distantTLS: true, permittedPort: true,
		distant: false, claimsLocalhost: false, throughHost: false,
	} {
		for name, site := range map[string]httpserver.Site{"API": s.main, "registry": registry} {
			r := via.request(http.MethodGet, "/api/v1/messages/malformed", "")
			if asks := s.respond(site, r).Header().Get("WWW-Authenticate") != ""; asks != takesLogin {
				t.Errorf("%s via %+v: asks for a password: %v", name, via, asks)
			}
			r.SetBasicAuth("alice", "a")
			if w := s.respond(site, r); (w.Code != http.StatusForbidden) != takesLogin || w.Code == http.StatusUnauthorized {
				t.Errorf("%s via %+v: status %d", name, via, w.Code)
			}
		}

		page := s.respond(s.main, via.request(http.MethodGet, "/login", "")).Body.String()
		if asks := strings.Contains(page, `type="password"`); asks != takesLogin {
			t.Errorf("console via %+v: asks for a password: %v", via, asks)
		}
		form := via.request(http.MethodPost, "/login", "user=alice&password=a")
		form.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if w := s.respond(s.main, form); (w.Code == http.StatusSeeOther) != takesLogin {
			t.Errorf("console via %+v: status %d", via, w.Code)
		}
	}

	withoutTLS := securedServer(t, Access{})
	r := distant.request(http.MethodGet, "/", "")
	r.SetBasicAuth("alice", "a")
	if _, rejected := withoutTLS.identify(r, scope{value: RecordsAll}, true); rejected != nil {
		t.Errorf("a broker whose clients log in without TLS rejects the login: %s", rejected.message)
	}
}

func TestNamesNeedLoginFromOtherMachines(t *testing.T) {
	for _, setting := range []string{"", "all"} {
		s := securedServer(t, Access{Metrics: setting})
		for via, local := range map[route]bool{direct: true, tunnel: true, namedProxy: false, sidecar: false, distant: false, distantTLS: false} {
			open := local || setting == "all"
			w := s.respond(s.main, via.request(http.MethodGet, "/readyz?verbose", ""))
			if w.Code != http.StatusOK || strings.Contains(w.Body.String(), "layoffs") != open {
				t.Errorf("%q via %+v: readiness is %d %s", setting, via, w.Code, w.Body)
			}
			if w := s.respond(s.main, via.request(http.MethodGet, "/livez", "")); w.Code != http.StatusOK {
				t.Errorf("%q via %+v: liveness is %d", setting, via, w.Code)
			}

			r := via.request(http.MethodGet, "/api/v1/safe-to-restart?node=malformed", "")
			if w := s.respond(s.main, r); (w.Code == http.StatusBadRequest) != open {
				t.Errorf("%q via %+v: anonymous status %d", setting, via, w.Code)
			}
			if w := s.respond(s.monitoring, r); w.Code != http.StatusBadRequest {
				t.Errorf("%q via %+v: status %d on the monitoring port", setting, via, w.Code)
			}
			r.SetBasicAuth("alice", "a")
			if w := s.respond(s.main, r); w.Code != http.StatusBadRequest {
				t.Errorf("%q via %+v: status %d with a login", setting, via, w.Code)
			}
		}
	}
}
