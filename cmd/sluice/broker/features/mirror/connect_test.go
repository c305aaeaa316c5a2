package mirror

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

func TestConnectOpensNoPaths(t *testing.T) {
	ca := testcert.NewCA(t)
	identity := ca.Issue(t, "client").File
	for name, s := range map[string]mirrors.Source{
		"CA":    {TLS: &mirrors.TLS{CA: ca.File}},
		"key":   {TLS: &mirrors.TLS{Chain: identity, Key: identity}},
		"token": {SASL: &mirrors.SASL{Mechanism: "OAUTHBEARER", User: "u", Password: "p", TokenURL: "file:" + ca.File}},
	} {
		s.Brokers = []string{"source.invalid:9092"} // connect does not dial
		if client, err := connect(nil, nil, "m", s); err == nil {
			client.Close()
			t.Errorf("accepted a path as the %s", name)
		}
	}
}

func TestClientCredentials(t *testing.T) {
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, secret, _ := r.BasicAuth(); secret != "right" {
			http.Error(w, secret+r.FormValue("client_secret"), http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"access_token":"abc"}`)
	}))
	defer provider.Close()
	login := func(secret string) (string, error) {
		mechanism, err := mechanismOf(nil, &mirrors.SASL{Mechanism: "OAUTHBEARER", User: "id", Password: secret, TokenURL: provider.URL})
		check(t, err)
		_, message, err := mechanism.Authenticate(t.Context(), "")
		return string(message), err
	}
	if message, err := login("right"); !strings.Contains(message, "Bearer abc") {
		t.Errorf("sent %q: %v", message, err)
	}
	if _, err := login("wrong"); err == nil || strings.Contains(err.Error(), "wrong") {
		t.Errorf("with a wrong secret: %v", err)
	}
}
