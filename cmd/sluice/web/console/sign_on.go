package console

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/web/sso"
)

const (
	loginSeconds = 600
	// maxPendingLogins and maxNextBytes keep a browser's cookies within the header limits of proxies.
	maxPendingLogins = 4
	maxNextBytes     = 1024
)

// signOnLink leads to the console's public address, because the callback needs the cookie that the start sets.
func (r *request) signOnLink(next string) link {
	start := r.console.url(address("/login/start", "next", localPath(next)))
	return to("Log in with single sign-on", r.console.o.SingleSignOn.Console().String()+start).as(primary)
}

func (r *request) signOnIsSecure() bool { return r.console.o.SingleSignOn.Console().Scheme == "https" }

// loginCookie returns an empty cookie for the login with a state. Its name has no port, so that any broker finds it.
// Its path is not the base path, because the prefix __Host- requires the root.
func (r *request) loginCookie(state string, maxAge int) *http.Cookie {
	c := &http.Cookie{
		Name: "sluice_login_" + state, Path: "/", MaxAge: maxAge, HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: r.signOnIsSecure(),
	}
	if c.Secure {
		c.Name = "__Host-" + c.Name // Another host of the domain cannot set it.
	}
	return c
}

func startSignOn(r *request) (*page, error) {
	if r.console.o.SingleSignOn == nil {
		return r.redirect("/login")
	}
	login, next := sso.NewLogin(), url.QueryEscape(r.http.URL.Query().Get("next"))
	target, err := r.console.o.Host.StartSignOn(r.http, login)
	if err != nil {
		return signOnFailed(r.http.URL.Query().Get("next")), err
	}
	if len(next) > maxNextBytes {
		next = ""
	}
	prefix := r.loginCookie("", 0).Name
	pending := slices.DeleteFunc(r.http.Cookies(), func(c *http.Cookie) bool { return !strings.HasPrefix(c.Name, prefix) })
	for _, old := range pending[:max(len(pending)+1-maxPendingLogins, 0)] { // Browsers send the oldest first.
		http.SetCookie(r.w, r.loginCookie(strings.TrimPrefix(old.Name, prefix), -1))
	}
	c := r.loginCookie(login.State, loginSeconds)
	c.Value = login.Verifier + ":" + next
	http.SetCookie(r.w, c)
	return r.redirect(target)
}

// finishSignOn never redirects after a failure, which could start a loop through the provider.
func finishSignOn(r *request) (*page, error) {
	if r.console.o.SingleSignOn == nil {
		return r.redirect("/login")
	}
	var login sso.Login
	var next string
	state := r.http.URL.Query().Get("state")
	deletion := r.loginCookie(state, -1)
	if c, err := r.http.Cookie(deletion.Name); err == nil {
		login.State = state
		login.Verifier, next, _ = strings.Cut(c.Value, ":")
		next, _ = url.QueryUnescape(next) // A malformed path counts as absent.
		http.SetCookie(r.w, deletion)
	}
	user, err := r.console.o.Host.FinishSignOn(r.http, login)
	if err != nil {
		r.http.URL.RawQuery = "" // The page links to itself, and must not repeat the code.
		return signOnFailed(next), err
	}
	r.console.sessions.close(r.cookie(sessionCookie))
	session := r.newCookie(sessionCookie, r.console.sessions.open(user, r.now))
	session.Secure = r.signOnIsSecure() // Behind a proxy, the callback has neither TLS nor an Origin header.
	http.SetCookie(r.w, session)
	return r.redirect(localPath(next))
}

func signOnFailed(next string) *page {
	return &page{Title: "Login failed", Actions: []link{to("Back to login", address("/login", "next", localPath(next)))}}
}
