package security

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const oidcPrefix = "sluice.console.oidc."

// signOnSite is one broker with passwords, tokens and single sign-on. Its commands run as the super user admin.
type signOnSite struct {
	*site.Site
	t              *testing.T
	issuer         *site.Issuer
	provider, http string
}

// startSignOn starts a provider whose codes are the ID tokens themselves.
func startSignOn(t *testing.T, overrides ...string) signOnSite {
	issuer := site.NewIssuer(t)
	provider := process.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		own := "http://" + r.Host
		body := map[string]string{"issuer": own, "authorization_endpoint": own + "/auth", "token_endpoint": own + "/token", "jwks_uri": own + "/keys"}
		w.Header().Set("Content-Type", "application/json")
		switch code := r.FormValue("code"); {
		case r.URL.Path == "/keys":
			http.ServeFile(w, r, issuer.KeysFile())
			return
		case code == "invented":
			w.WriteHeader(http.StatusBadRequest)
			body = map[string]string{"error": "invalid_grant"}
		case code != "":
			body = map[string]string{"access_token": "unused", "token_type": "Bearer", "id_token": code}
		}
		_ = json.NewEncoder(w).Encode(body) // The broker reports a broken response.
	}))
	provider.Start()
	address := cluster.FreeAddress(t)
	s := site.Start(t, 1, slices.Concat(aclSettings("bob"), memberSettings(issuer), []string{
		"sasl.enabled.mechanisms=PLAIN,OAUTHBEARER,SCRAM-SHA-256", "sluice.http.records=all", oidcPrefix + "issuer=" + provider.URL,
		oidcPrefix + "client.id=console", oidcPrefix + "redirect.url=http://localhost/login/callback",
		"sluice.http.listeners=" + address, "errors.deadletterqueue.topic.name.prefix=",
	}, overrides)...)
	return signOnSite{s.As(issuer, "admin"), t, issuer, provider.URL, address}
}

// browser keeps the cookies of one person.
type browser struct {
	s      signOnSite
	client *http.Client
}

func (b browser) get(path string) (*http.Response, string) {
	b.s.t.Helper()
	resp, err := b.client.Get("http://" + b.s.http + path)
	b.s.Must(err)
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	b.s.Must(err)
	return resp, string(text)
}

func (b browser) sees(path, text string) bool {
	_, page := b.get(path)
	return strings.Contains(page, text)
}

// signOn returns the status of the callback. The user "invented" sends a code that the provider rejects.
func (s signOnSite) signOn(user string, claims map[string]any) (browser, int) {
	s.t.Helper()
	b := browser{s, process.HTTPClient(nil)}
	b.client.Jar, _ = cookiejar.New(nil) // It never fails.
	b.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	start, _ := b.get("/login/start")
	target, err := start.Location()
	s.Must(err)
	code, all := user, map[string]any{"iss": s.provider, "aud": "console", "nonce": target.Query().Get("nonce")}
	if maps.Copy(all, claims); user != "invented" {
		code = s.issuer.Sign(user, all)
	}
	end, _ := b.get("/login/callback?" + url.Values{"code": {code}, "state": {target.Query().Get("state")}}.Encode())
	return b, end.StatusCode
}

func (s signOnSite) web() httpCaller {
	return httpCaller{t: s.t, base: "http://" + s.http}
}

func (s signOnSite) bearer(token string) httpCaller {
	c := s.web()
	c.authorization = "Bearer " + token
	return c
}

func TestOnePersonHasOneName(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startSignOn(t, "sasl.oauthbearer.sub.claim.name=oid", oidcPrefix+"user.claim=preferred_username")
		s.Site = s.WithToken(s.issuer, s.issuer.Sign("any", map[string]any{"oid": "admin"}))
		s.Sluice("topic create payments -p 1")
		s.Sluice("produce payments", "a-payment")
		s.Sluice("acl create --principal service --principal Group:billing --operation read --topic payments")
		impostor, _ := s.signOn("x", map[string]any{"oid": "eve", "preferred_username": "service"})
		if !impostor.sees("/topics", "service<br>User:eve") || impostor.sees("/topics/payments", "a-payment") {
			t.Error("an editable claim must be displayed, and select no rights")
		}
		carol, _ := s.signOn("for-the-console", map[string]any{"oid": "carol", "groups": "billing"})
		if !carol.sees("/topics/payments", "a-payment") {
			t.Fatal("a member cannot read")
		}
		s.Sluice("acl create --principal carol --deny --operation all --topic payments")
		if carol.sees("/topics/payments", "a-payment") {
			t.Error("a Deny for the name on the listeners does not apply in the console")
		}
	})
}

// TestEditableClaimSelectsNobody has a person who has taken the super user's name at the provider.
func TestEditableClaimSelectsNobody(t *testing.T) {
	for _, c := range []struct {
		claim                       string
		verified, trusted, accepted bool
	}{
		{claim: "preferred_username"},
		{claim: "preferred_username", trusted: true, accepted: true},
		{claim: "email"},
		{claim: "email", verified: true, accepted: true},
		{claim: "email", trusted: true, accepted: true},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := startSignOn(t, "sasl.oauthbearer.sub.claim.name="+c.claim, fmt.Sprint("sluice.oauthbearer.trust.name.claim=", c.trusted))
				token := s.issuer.Sign("eve", map[string]any{c.claim: "admin", "email_verified": c.verified})
				if r := s.WithToken(s.issuer, token).Try("acl list"); (r.Status == 0) != c.accepted {
					t.Errorf("%+v: the listener: %+v", c, r)
				}
				if status, _ := s.bearer(token).send("/api/v1/topics"); (status == http.StatusOK) != c.accepted {
					t.Errorf("%+v: HTTP status %d", c, status)
				}
				b, _ := s.signOn("eve", map[string]any{c.claim: "carol", "email_verified": c.verified})
				if b.sees("/topics", "User:carol") != c.accepted {
					t.Errorf("%+v: the console disagrees", c)
				}
				_, health := s.web().basic("admin:" + loginPassword).send("/api/v1/cluster/health")
				if strings.Contains(health, "trust.name.claim") != (c.claim != "email" && !c.trusted) {
					t.Errorf("%+v: health: %s", c, health)
				}
			})
		})
	}
}

func TestKindsAndSizesOfTokens(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startSignOn(t)
		var groups []string
		for i := range 256 {
			groups = append(groups, fmt.Sprintf("%064d", i))
		}
		s.bearer(s.issuer.Token("carol", groups...)).expect("/api/v1/topics", http.StatusOK, "")
		s.bearer(s.issuer.Sign("carol", map[string]any{"typ": "ID"})).expect("/api/v1/topics", http.StatusUnauthorized, "")
		for azp, want := range map[any]int{nil: http.StatusForbidden, "other": http.StatusForbidden, "console": http.StatusSeeOther} {
			claims := map[string]any{"typ": "ID", "aud": []string{"console", "other"}}
			if azp != nil {
				claims["azp"] = azp
			}
			if _, status := s.signOn("carol", claims); status != want {
				t.Errorf("a second audience with azp %v: status %d, want %d", azp, status, want)
			}
		}
	})
}

func TestFailuresBehindAProxyBlockNobodyElse(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startSignOn(t, "sluice.http.max.failed.logins=2")
		for i := range 5 {
			s.web().basic(fmt.Sprint("old", i, ":stale")).await("/api/v1/topics", http.StatusTooManyRequests, "")
		}
		s.Poll("the limit of invented codes", func() bool {
			_, status := s.signOn("invented", nil)
			return status == http.StatusTooManyRequests
		})
		s.web().basic("bob:"+loginPassword).expect("/api/v1/topics", http.StatusOK, "")
		if _, status := s.signOn("carol", nil); status != http.StatusSeeOther {
			t.Errorf("a valid sign-on gets status %d", status)
		}
	})
}
