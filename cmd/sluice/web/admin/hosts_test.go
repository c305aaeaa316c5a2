package admin

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
)

func TestAnonymousCallers(t *testing.T) {
	for _, c := range []struct{ exposure, allowed, remote, url, rejection string }{
		{"local", "", here, "http://LOCALHOST:1/", ""},
		{"local", "", here, "http://[::1]/", ""},
		{"local", "", there, "http://localhost/", "setting=all"},
		{"local", "", here, "http://own/", "setting=all"},
		{"local", "", here, "http://proxy.example/", "sluice.http.allowed.hosts"},
		{"local", "proxy.example", here, "http://proxy.example./", "setting=all"},
		{"all", "proxy.example", here, "http://proxy.example./", ""},
		{"local", "*", here, "http://proxy.example/", "setting=all"},
		{"all", "", there, "http://192.0.2.1/", ""},
		{"all", "", there, "http://own/", ""},
		{"all", "", there, "http://a.example/", "sluice.http.allowed.hosts"},
		{"all", "", there, "https://a.example/", ""},
		{"all", "*", there, "http://a.example/", ""},
		{"all", "*.a.example", there, "http://b.a.example/", ""},
		{"all", "*.a.example", there, "https://ba.example/", "sluice.http.allowed.hosts"},
		{"none", "", here, "http://localhost/", "setting=none"},
	} {
		s := testServer(nil, nil)
		s.o.Access = Access{AllowedHosts: strings.Fields(c.allowed), OwnHosts: []string{"own"}}
		s.Serve(&Source{Broker: &api.Broker{}})
		t.Cleanup(func() { s.Serve(nil) })
		r, w := httptest.NewRequest(http.MethodGet, c.url, nil), httptest.NewRecorder()
		r.RemoteAddr = c.remote
		r.SetBasicAuth("user", "of a proxy")
		admitted := s.admit(w, r, scope{"setting", c.exposure, kerr.ClusterAuthorizationFailed}) != nil
		if admitted != (c.rejection == "") || !strings.Contains(w.Body.String(), c.rejection) {
			t.Errorf("%+v: admitted %v, %s", c, admitted, w.Body)
		}
	}
}

func TestHostOfScrapers(t *testing.T) {
	browser := http.Header{"User-Agent": {"Mozilla/5.0"}, "Accept-Language": {"en"}}
	for _, c := range []struct {
		allowed string
		header  http.Header
		want    int
	}{
		{"", nil, 200}, {"", browser, 403}, {"b.example", nil, 403}, {"a.example", browser, 200},
		{"", http.Header{"Accept-Language": {""}}, 403}, {"", http.Header{"User-Agent": {"Mozilla/5.0"}}, 403},
	} {
		s := testServer(nil, func() State { return State{} })
		s.o.Access.AllowedHosts = strings.Fields(c.allowed)
		r, w := httptest.NewRequest(http.MethodGet, "http://a.example/metrics", nil), httptest.NewRecorder()
		r.Header = c.header
		if s.http.Handler(s.main).ServeHTTP(w, r); w.Code != c.want {
			t.Errorf("%+v: status %d", c, w.Code)
		}
	}
}
