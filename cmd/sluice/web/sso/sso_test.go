package sso

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

const secret = "the-client-secret"

// load applies changes of the form key=value to valid settings. A key without a dot in front gets the prefix.
func load(t *testing.T, changes ...string) (*Provider, *bytes.Buffer, error) {
	t.Helper()
	values := map[string]string{}
	for _, change := range append([]string{
		"issuer=https://provider.test/realm", "client.id=console", "client.secret=" + secret, "redirect.url=https://console.test/login/callback",
		"groups.claim=groups", "allowed.groups=ops", ".listeners=SASL_PLAINTEXT://127.0.0.1:9092", ".sasl.enabled.mechanisms=SCRAM-SHA-256",
	}, changes...) {
		key, value, _ := strings.Cut(change, "=")
		key, absolute := strings.CutPrefix(key, ".")
		if !absolute {
			key = prefix + key
		}
		values[key] = value
	}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "UNSET" })
	static, _, err := config.NewStatic(config.Layer{Name: "test", Values: values})
	if err != nil {
		return nil, nil, err
	}
	var log bytes.Buffer
	p, err := Load(static, clock.System, nil, slog.New(slog.NewTextHandler(&log, nil)))
	t.Cleanup(p.Close)
	return p, &log, err
}

func TestSettings(t *testing.T) {
	const authorizer = " .authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	const oauth = ".sasl.enabled.mechanisms=OAUTHBEARER .sasl.oauthbearer.expected.audience="
	const named = oauth + "kafka .sasl.oauthbearer.sub.claim.name="
	notPEM := filepath.Join(t.TempDir(), "ca")
	if err := os.WriteFile(notPEM, []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ changes, err, warning string }{
		{"", "", ""},
		{"issuer=http://127.0.0.1:1 redirect.url=http://localhost:1/login/callback client.secret=UNSET", "", ""},
		{"allowed.groups=" + authorizer, "", ""},
		{"groups.claim=UNSET .sluice.oauthbearer.groups.claim=groups", "", ""},
		{"groups.claim=UNSET .confluent.oauth.groups.claim.name=groups", "", ""},
		{".sluice.oauthbearer.groups.filter=^kafka groups.filter=", "", ""},
		{oauth + "kafka", "", ""},
		{"issuer=http://provider.test", "oidc.issuer must be", ""},
		{"issuer=provider.test", "oidc.issuer must be", ""},
		{"issuer=https://me:" + secret + "@provider.test", "oidc.issuer must be", ""},
		{"issuer=https://provider.test?realm=a", "oidc.issuer must be", ""},
		{"issuer=https://provider.test" + discoveryPath, "oidc.issuer must not end", ""},
		{"client.id=", "oidc.client.id", ""},
		{"redirect.url=", "oidc.redirect.url", ""},
		{"redirect.url=https://console.test/", "oidc.redirect.url", ""},
		{"redirect.url=https://console.test/sluice/login/callback", "oidc.redirect.url", ""},
		{"scopes=profile", "oidc.scopes", ""},
		{"session.ms=0", "oidc.session.ms", ""},
		{"ca.file=" + notPEM + ".missing", "oidc.ca.file", ""},
		{"ca.file=" + notPEM, "oidc.ca.file", ""},
		{"groups.claim=$.a[0]", "oidc.groups.claim", ""},
		{"groups.claim=", "allowed.groups needs", ""},
		{"groups.filter=(", "oidc.groups.filter", ""},
		{".sluice.oauthbearer.groups.filter=^kafka", "sluice.oauthbearer.groups.filter drops", ""},
		{"allowed.groups=", "every user of the provider", ""},
		{"allowed.groups= .allow.everyone.if.no.acl.found=true" + authorizer, "every user of the provider", ""},
		{"issuer=", "", "single sign-on is off"},
		{"user.claim=preferred_username", "", "only displayed; ACLs apply to the claim sub"},
		{"user.claim=email", "", "escapes a Deny"},
		{named + "oid", "", ""},
		{named + "oid user.claim=name", "", "ACLs apply to the claim oid"},
		{named + "oid user.claim=sub", "", "by the claim oid, and single sign-on by sub"},
		{named + "azp", "", "by the claim azp, and single sign-on by sub"},
		{named + "azp user.claim=azp", "", "only displayed"},
		{named + "preferred_username", "", "by the claim preferred_username, and single sign-on by sub"},
		{named + "preferred_username user.claim=preferred_username", "", "only displayed; ACLs apply to the claim sub"},
		{named + "preferred_username .sluice.oauthbearer.trust.name.claim=true", "", ""},
		{named + "email .sluice.oauthbearer.trust.name.claim=true", "", ""},
		{oauth + "kafka .listener.name.sasl_plaintext.oauthbearer.sasl.oauthbearer.sub.claim.name=staff_id", "", ""},
		{named + "sub issuer=https://login.microsoftonline.com/tenant/v2.0", "", "differs for each application"},
		{named + "oid issuer=https://login.microsoftonline.com/tenant/v2.0", "", ""},
		{named + "sub issuer=https://company.okta.com/oauth2/default", "", "Okta's sub"},
		{named + "uid user.claim=sub issuer=https://company.okta.com/oauth2/default", "", ""},
		{"redirect.url=http://console.test/login/callback", "", "unencrypted"},
		{".sluice.console.enable=false", "", "no page to log in"},
		{".listeners=PLAINTEXT://127.0.0.1:9092", "", "protects only HTTP"},
		{oauth + "kafka,console", "", "Kafka credential"},
		{oauth, "", "Kafka credential"},
		{oauth + "kafka groups.claim= allowed.groups= .sluice.oauthbearer.groups.claim=groups" + authorizer, "", "a Deny for a group"},
	} {
		_, log, err := load(t, strings.Fields(c.changes)...)
		if (err == nil) != (c.err == "") || err != nil && (!strings.Contains(err.Error(), c.err) || strings.Contains(err.Error(), secret)) {
			t.Errorf("%s: got the error %v, want %q", c.changes, err, c.err)
		} else if err == nil && ((log.Len() == 0) != (c.warning == "") || !strings.Contains(log.String(), c.warning)) {
			t.Errorf("%s: got the warnings %q, want %q", c.changes, log, c.warning)
		}
	}
}

const document = `{"issuer": "URL", "authorization_endpoint": "URL/auth", "token_endpoint": "URL/token", "jwks_uri": "URL/keys"}`

// serve returns a provider with a discovery document, in which URL stands for its address.
func serve(t *testing.T, discovery string, others http.HandlerFunc) *Provider {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Path != discoveryPath || discovery == "" {
			others(w, r)
			return
		}
		fmt.Fprint(w, strings.ReplaceAll(discovery, "URL", "http://"+r.Host))
	}))
	t.Cleanup(server.Close)
	p, _, err := load(t, "issuer="+server.URL)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func finish(t *testing.T, p *Provider) error {
	login := NewLogin()
	_, err := p.Finish(t.Context(), login, url.Values{"state": {login.State}, "code": {"the-code"}}, nil)
	return err
}

func TestInvalidDiscovery(t *testing.T) {
	for want, text := range map[string]string{
		"they must be equal":          strings.Replace(document, `"URL"`, `"URL/"`, 1),
		"authorization_endpoint is":   strings.Replace(document, "URL/auth", "javascript:alert(1)", 1),
		"token_endpoint is not":       strings.Replace(document, "URL/token", "http://provider.test/token", 1),
		"jwks_uri is not":             strings.Replace(document, "URL/keys", "file:///keys", 1),
		"JSON document of at most 10": strings.Repeat(" ", maxDiscoveryBytes) + document,
		"HTTP status 404":             "",
	} {
		_, err := serve(t, text, http.NotFound).Start(t.Context(), NewLogin())
		if !errors.Is(err, authn.ErrProviderUnavailable) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestErrorsRepeatNoSecret(t *testing.T) {
	const echo = secret + " the-code"
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{400, `{"error": "invalid_grant", "error_description": "` + echo + `"}`, "invalid_grant"},
		{400, `{"error": "` + echo + `"}`, "an unknown error"},
		{502, echo, "not available"},
		{200, echo, "not available"},
		{200, `{"access_token": "` + echo + `"}`, "no ID token"},
		{200, `{"access_token": "a", "id_token": "` + echo + `"}`, "not a JWT"},
		{200, `{"access_token": "a", "id_token": "eyJhbGciOiJub25lIn0.e30."}`, "not a JWT"},
		{200, `{"access_token": "a", "id_token": "eyJhbGciOiJSUzI1NiJ9.e30.AAAA"}`, "signing keys could not be loaded"},
	} {
		var exchanges atomic.Int32
		err := finish(t, serve(t, document, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/token" {
				exchanges.Add(1)
			}
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		}))
		if text := fmt.Sprint(err); !strings.Contains(text, c.want) || strings.Contains(text, secret) || strings.Contains(text, "the-code") {
			t.Errorf("%s: got %v, want %q", c.body, err, c.want)
		}
		if exchanges.Load() != 1 {
			t.Errorf("%s: the code was sent %d times", c.body, exchanges.Load())
		}
	}
}

func TestSecretInBodyIfTheProviderRequiresIt(t *testing.T) {
	var sent atomic.Value
	finish(t, serve(t, strings.Replace(document, "{", `{"token_endpoint_auth_methods_supported": ["client_secret_post"], `, 1),
		func(_ http.ResponseWriter, r *http.Request) { sent.Store(r.PostFormValue("client_secret")) }))
	if sent.Load() != secret {
		t.Errorf("the body has the secret %q", sent.Load())
	}
}

func TestProbeDoesNotWait(t *testing.T) {
	asked := make(chan struct{})
	p := serve(t, "", func(_ http.ResponseWriter, r *http.Request) {
		close(asked)
		<-r.Context().Done()
	})
	p.client.Transport = p.client.Transport.(authn.TimedTransport).Next
	p.Probe()
	<-asked
	p.Close()
}

func TestCallsAreLimited(t *testing.T) {
	arrived, release := make(chan struct{}, 3*maxCalls), make(chan struct{})
	p := serve(t, document, func(http.ResponseWriter, *http.Request) {
		arrived <- struct{}{}
		<-release
	})
	p.client.Transport = p.client.Transport.(authn.TimedTransport).Next
	if _, err := p.Start(t.Context(), NewLogin()); err != nil {
		t.Fatal(err)
	}
	var logins sync.WaitGroup
	defer logins.Wait()
	defer close(release)
	for range cap(arrived) {
		logins.Go(func() { finish(t, p) })
	}
	for range maxCalls {
		<-arrived
	}
	if _, err := p.Start(t.Context(), NewLogin()); err != nil {
		t.Errorf("a start needs no call, but failed: %v", err)
	}
	select {
	case <-arrived:
		t.Errorf("more than %d calls are in progress", maxCalls)
	case <-time.After(100 * time.Millisecond):
	}
}
