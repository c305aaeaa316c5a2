package console

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func member(groups ...string) object { return object{"groups": groups} }

func forged(claims object) object { return object{"groups": []string{"team-ops"}, "forged": claims} }

func teams(n int) (groups []string) {
	for i := range n {
		groups = append(groups, fmt.Sprint("team-", i))
	}
	return append(groups, "team-ops")
}

// rejectedAccounts has the audited reason for each account of the provider that must not log in.
var rejectedAccounts = map[string]struct {
	claims object
	reason string
}{
	"issuer":    {forged(object{"iss": "https://other.test"}), "the token's issuer is"},
	"audience":  {forged(object{"aud": "kafka"}), "the token's audience is"},
	"party":     {forged(object{"aud": []string{"console", "other"}, "azp": "other"}), "azp names another client"},
	"expired":   {forged(object{"exp": 1000, "iat": 900}), "the token expired"},
	"no-nonce":  {forged(object{"nonce": nil}), "User:no-nonce: the token's nonce"},
	"signature": {object{"groups": []string{"team-ops"}, "foreignKey": true}, "no key of the provider verifies"},
	"long":      {forged(object{"sub": strings.Repeat("x", 256)}), "more than 255 bytes"},
	"type":      {forged(object{"groups": 7}), "neither a string nor an array"},
	"overage":   {forged(object{"_claim_names": object{"groups": "src1"}}), "the provider left out the claim groups"},
	"many":      {member(teams(256)...), "with sluice.console.oidc.groups.filter"},
	"outsider":  {member("team-sales"), "User:outsider: you are in none of the groups"},
	"nobody":    {object{}, "User:nobody: you are in none of the groups"},
	"admin":     {member("team-ops"), "User:admin: the token's sub claim names a local user"},
	"ANONYMOUS": {member("team-ops"), "User:ANONYMOUS: the token's sub claim names a local user"},
}

func TestSingleSignOn(t *testing.T) {
	t.Parallel()
	accounts := object{
		"alice": member("team-ops", "canteen"), "bob": member("team-ops", "team-interns"), "carol": member(teams(255)...),
	}
	for name, account := range rejectedAccounts {
		accounts[name] = account.claims
	}
	s := newSignOn(t, accounts)
	brokers, connect := startSecured(t, 3, s.settings(oidc+"groups.filter=^team-", oidc+"allowed.groups=team-ops, team-dev")...)
	s.brokers.Store(&brokers)
	admin := newVisitor(t, "http://"+brokers[0].HTTP())
	admin.logIn("admin", "secret")
	admin.post("/topics-new", "name=orders", "partitions=3").want(200)
	admin.post("/topics/orders/produce", "key=k", "value=first-order").want(200)
	_, err := kadm.NewClient(connect()).CreateACLs(t.Context(), kadm.NewACLs().Allow("Group:team-ops").AllowHosts("*").
		Deny("Group:team-interns").DenyHosts("*").Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll))
	site.Must(t, err)
	for _, broker := range brokers {
		newVisitor(t, "http://"+broker.HTTP()).logIn("admin", "secret") // It serves, and knows the local user.
	}

	b := s.browser()
	b.open("/topics/orders")
	b.inspect("sign-on")
	b.press("Log in with single sign-on")
	b.fill("user=alice")
	b.press("Continue")
	b.sees("User:alice", "Group:team-ops")
	eventually(t, func() string { b.open("/topics/orders"); return b.eval("document.body.innerText") }, "first-order")
	b.inspect("member")
	if text := b.eval("document.body.innerText + document.cookie"); strings.Contains(text, "canteen") || strings.Contains(text, "sluice_") {
		t.Errorf("the page has a dropped group, or a script can read a cookie: %s", text)
	}
	b.press("Log out")
	b.press("Log in with single sign-on") // The provider still knows the user.
	b.sees("User:alice", "Busiest topics")

	bob := s.logIn("bob").want(200, "Group:team-interns")
	bob.await("/topics/orders", "Access denied").lacks("first-order")
	s.logIn("carol").want(200, "Group:team-254").await("/topics/orders", "first-order")
	for name, account := range rejectedAccounts {
		s.rejects(s.logIn(name), account.reason)
	}
	s.checkCallbacks()
	s.checkCookies()

	admin.post("/security/block", "name=bob").submit().want(200, "Blocked user bob")
	bob.await("/topics", "Your session has ended")
	eventually(t, func() string { return s.logIn("bob").text() }, "Login failed", "is blocked")

	alice := s.logIn("alice").want(200, "User:alice")
	admin.post("/security/password", "name=alice", "password=one", "repeated=one").want(200)
	alice.await("/topics", "Log in with single sign-on") // The name now belongs to a local user.
	s.keptSecrets()
}

// rejects requires an error page without a session, and an audit event.
func (s *signOn) rejects(d document, reason string) {
	s.t.Helper()
	d.want(403, "Login failed").lacks("code=")
	s.audited(reason)
	d.get("/topics").want(200, "Log in with single sign-on")
}

// checkCallbacks sends callbacks that do not belong to the browser's login.
func (s *signOn) checkCallbacks() {
	for _, c := range []struct {
		toProvider, toConsole []string
		reason                string
	}{
		{nil, []string{"state", "OTHER"}, "no login with that state"},
		{nil, []string{"state", ""}, "no login with that state"},
		{nil, []string{"iss", "https://other.test"}, "the callback's issuer"},
		{nil, []string{"error", "access_denied"}, "rejected the login with access_denied"},
		{nil, []string{"error", "Call this number"}, "rejected the login with an unknown error"},
		{nil, []string{"code", ""}, "has no code"},
		{[]string{"nonce", "other"}, nil, "User:alice: the token's nonce"},
	} {
		v := s.visitor()
		s.rejects(v.get(edited(s.t, s.callback(v, "alice", c.toProvider...), c.toConsole...)), c.reason)
	}
	v := s.visitor()
	callback := s.callback(v, "alice")
	s.rejects(s.visitor().get(callback), "no login with that state")

	public, err := url.Parse(s.public)
	site.Must(s.t, err)
	copied := s.visitor()
	copied.client.Jar.SetCookies(public, v.client.Jar.Cookies(public))
	v.get(callback).want(200, "User:alice")
	v.get(callback).want(403, "no login with that state")
	s.rejects(copied.get(callback), "invalid_grant: the code was used before")

	v = s.visitor()
	s.rejects(v.get(s.callback(v, "alice", "code_challenge", strings.Repeat("A", 43))), "invalid_grant")
}

// checkCookies covers parallel and abandoned logins, the cookies' flags and the target after a login.
func (s *signOn) checkCookies() {
	v := s.visitor()
	first, second := s.callback(v, "alice"), s.callback(v, "alice")
	v.get(second).want(200, "User:alice")
	v.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	finished := v.get(first).want(303)
	if target := finished.received.Get("Location"); target != "/topics" {
		s.t.Errorf("the login leads to %q", target)
	}
	started := v.get("/login/start")
	for _, line := range append(finished.received.Values("Set-Cookie"), started.received.Get("Set-Cookie")) {
		if !strings.Contains(line, "HttpOnly; Secure; SameSite=Lax") {
			s.t.Errorf("cookie %q lacks a flag", line)
		}
	}
	for range 20 {
		v.get("/login/start?next=/topics/" + strings.Repeat("x", 5000)).want(303)
	}
	public, err := url.Parse(s.public)
	site.Must(s.t, err)
	if cookies := fmt.Sprint(v.client.Jar.Cookies(public)); len(cookies) > 600 {
		s.t.Errorf("abandoned logins leave the cookies %s", cookies)
	}
	v = s.visitor()
	atProvider := *v
	atProvider.base = s.issuer
	form := atProvider.get(edited(s.t, v.get("/login/start?next=//"+consoleName+":1/").received.Get("Location")))
	v.get(edited(s.t, form.submit("user=alice").received.Get("Location"))).want(200, "Busiest topics")
}

// TestSingleSignOnAlone has a broker whose only login is the provider's, with a public client.
func TestSingleSignOnAlone(t *testing.T) {
	t.Parallel()
	email := func(verified bool) object {
		return object{"groups": "ops", "email": "alice@example.com", "email_verified": verified}
	}
	s := newSignOn(t, object{"verified": email(true), "unverified": email(false)})
	brokers := cluster.StartSeveral(t, 1, cluster.Options{ReadyWithin: site.Patience, Overrides: s.settings(
		oidc+"client.id=public", oidc+"client.secret=", oidc+"user.claim=email", oidc+"allowed.groups=ops", oidc+"session.ms=3000",
		"sluice.http.max.failed.logins=2",
	)})
	s.brokers.Store(&brokers)
	local := newVisitor(t, "http://"+brokers[0].HTTP())
	local.await("/topics", "Log in with single sign-on").lacks("Password")
	local.get("/api/v1/topics").want(401)
	local.header.Set("Host", "other.test")
	local.get("/login/start").want(403, "not allowed")
	local.header.Del("Host")
	local.post("/login", "user=a", "password=b").lacks("User:")

	s.rejects(s.logIn("unverified"), "has not verified your email address")
	var v *visitor
	eventually(t, func() string { d := s.logIn("verified"); v = d.visitor; return d.text() }, "User:alice@example.com", "Group:ops")
	v.await("/topics", "Log in with single sign-on") // The session has ended.
	brokers[0].Override(oidc + "session.ms=3600000") // A login below must not expire before its first page.
	brokers[0].Restart()
	site.Poll(t, "the restart", func() bool { return v.get("/login/start").status == http.StatusSeeOther })
	site.Poll(t, "the limit of failed logins", func() bool { return v.get("/login/callback?state=x").status == http.StatusTooManyRequests })
	s.audited("too many failed logins")
	s.logIn("verified").want(200, "User:alice@example.com") // These failures lock out no other user behind the proxy.
	site.Poll(t, "the limit of invented codes", func() bool {
		return v.get(edited(t, s.callback(v, "verified"), "code", "invented")).status == http.StatusTooManyRequests
	})
	v.get(s.callback(v, "verified")).want(200, "User:alice@example.com")
	s.keptSecrets()

	brokers[0].Override(oidc + "client.id=console")
	brokers[0].Override(oidc + "client.secret=wrong")
	brokers[0].Restart()
	site.Poll(t, "the restart", func() bool { return v.get("/login/start").status == http.StatusSeeOther })
	s.rejects(s.logIn("verified"), "invalid_client; check "+oidc+"client.id and "+oidc+"client.secret")
}

func TestHangingProviderAffectsOnlyItsLogins(t *testing.T) {
	t.Parallel()
	s := newSignOn(t, object{"alice": member("ops"), "app": member("ops")})
	s.hang()
	secret := filepath.Join(t.TempDir(), "secret")
	site.Must(t, os.WriteFile(secret, []byte(strings.Repeat("0123456789abcdef", 4)), 0o600))
	brokers := cluster.StartSeveral(t, 1, cluster.Options{ReadyWithin: site.Patience, Overrides: s.settings(
		oidc+"allowed.groups=ops", "sluice.http.max.failed.logins=1", "sasl.enabled.mechanisms=PLAIN", "sluice.peer.secret.file="+secret,
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
		`listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_app="one";`,
	)})
	s.brokers.Store(&brokers)
	newVisitor(t, "http://"+brokers[0].HTTP()).logIn("app", "one")
	var waiting sync.WaitGroup
	for range 20 { // more than the limit of calls to the provider, and than the console's handlers
		waiting.Go(func() {
			if status, text, err := site.Request("GET", brokers[0].HTTP()+"/login/start", ""); status != http.StatusServiceUnavailable {
				t.Errorf("status %d, %v: %s", status, err, text)
			}
		})
	}
	app := newVisitor(t, "http://"+brokers[0].HTTP())
	app.logIn("app", "one")
	app.post("/topics-new", "name=t").want(200)
	client := site.Of(t, brokers...).Connect(kgo.SASL(plain.Auth{User: "app", Pass: "one"}.AsMechanism()))
	site.Must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	waiting.Wait()
	s.audited("the identity provider is not available")
	site.AwaitOutput(t, brokers[0], "failed to query the OpenID Connect provider")

	s.resume()
	v := s.visitor()
	site.Poll(t, "the provider", func() bool { return v.get("/login/start").status == http.StatusSeeOther })
	s.logIn("alice").want(200, "User:alice")
	callback := s.callback(v, "alice")
	s.hang()
	v.get(callback).want(503, "identity provider is not available")
	s.resume()
	s.rejects(s.logIn("app"), "names a local user") // The outage has not used up the one failure that is allowed.
	s.keptSecrets()
}

func TestWrongSignOnSettingIsNamedInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		settings := []string{oidc + "issuer=https://" + cluster.FreeAddress(t), oidc + "client.id=console", oidc + "redirect.url=https://" + consoleName}
		s := site.New(t, 1, cluster.Options{Overrides: settings})
		lint := []string{"config", "lint"}
		for _, setting := range settings {
			lint = append(lint, "--override", setting)
		}
		linted, lintErr := site.Command(t, lint...).CombinedOutput()
		site.Must(t, s.Brokers[0].Launch())
		if startErr := s.Brokers[0].AwaitReady(); lintErr == nil || startErr == nil {
			t.Fatalf("lint: %v, start: %v; want both to fail", lintErr, startErr)
		}
		for _, output := range []string{string(linted), s.Brokers[0].Output()} {
			if !strings.Contains(output, oidc+"allowed.groups is not set") || !strings.Contains(output, oidc+"redirect.url must be") {
				t.Errorf("a wrong setting is not named in: %s", output)
			}
		}
	})
}
