package admin

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/web/httpserver"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// TestServiceSharesLogins serves a second API, which must apply the same checks in its own error format.
func TestServiceSharesLogins(t *testing.T) {
	const jaas = ".plain.sasl.jaas.config"
	static, _, err := config.NewStatic(config.Layer{Values: map[string]string{
		"listeners": "OPEN://:1,STRICT://:2", "listener.security.protocol.map": "OPEN:SASL_SSL,STRICT:SASL_SSL",
		"ssl.keystore.location": "unused", "ssl.truststore.location": "unused", "listener.name.strict.ssl.client.auth": "required",
		"sasl.enabled.mechanisms": "PLAIN", "connection.failed.authentication.delay.ms": "0",
		"listener.name.open" + jaas:   authn.PlainModule + ` required user_alice="a";`,
		"listener.name.strict" + jaas: authn.PlainModule + ` required user_bob="b";`,
	}})
	if err != nil {
		t.Fatal(err)
	}
	logger := slog.New(slog.DiscardHandler)
	users, err := authn.Load(t.Context(), authn.Options{Static: static, Clock: clock.System, Logger: logger, Image: meta.Empty})
	if err != nil {
		t.Fatal(err)
	}
	s := New(Options{Logger: logger, Access: Access{SASL: true, LoginRequired: true, MaxFailedLogins: 1}})
	defer s.Stop(context.Background())
	s.Serve(&Source{Broker: &api.Broker{Authn: users}})
	bound, err := s.Listen(httpserver.Service{
		Addrs:  []string{"127.0.0.1:0"},
		Reject: func(w http.ResponseWriter, status int, message string) { say(w, status, "own format: "+message) },
		Serve: func(w http.ResponseWriter, _ *http.Request, c httpserver.Caller) {
			say(w, 200, c.Actor.Principal.String())
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		login, site string
		status      int
		text        string
	}{
		{"", "", 401, "own format: authentication is required"},
		{"alice:a@", "", 200, "User:alice"},
		{"alice:a@", "cross-site", 403, "another web site"},
		{"bob:b@", "", 401, "sluice.http.allow.missing.certificate"},
		{"bob:b@", "", 429, "sluice.http.max.failed.logins"},
		{"alice:a@", "", 200, "User:alice"},
	} {
		req, _ := http.NewRequest(http.MethodPost, "http://"+c.login+bound[0].String(), nil)
		req.Header.Set("Sec-Fetch-Site", c.site)
		resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(resp.Body)
		if resp.Body.Close(); resp.StatusCode != c.status || !strings.Contains(string(body), c.text) {
			t.Errorf("%+v: got %d %s", c, resp.StatusCode, body)
		}
	}
}

func TestClosedMetricsHideNamesInHealth(t *testing.T) {
	state := State{Running, []Check{{Name: "acked retention", Note: "group legal-team"}}}
	s := New(Options{Logger: slog.New(slog.DiscardHandler), State: func() State { return state }, Access: Access{Metrics: "none"}})
	if w := get(s, "/readyz?verbose", there); w.Code != 200 || strings.Contains(w.Body.String(), "legal-team") {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
	if w := get(s, "http://localhost/metrics", here); w.Code != 403 || !strings.Contains(w.Body.String(), "sluice.http.metrics") {
		t.Errorf("got %d %.100s", w.Code, w.Body)
	}
}
