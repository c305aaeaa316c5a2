package console

import (
	"net/http"
	"strings"
)

// identify sets the user. A browser whose session has ended never becomes another user unasked: the anonymous user may
// have more rights than the one that its open pages name.
func (r *request) identify() (err error) {
	r.user, r.loggedIn = r.console.sessions.find(r.cookie(sessionCookie), r.now)
	switch {
	case r.loggedIn:
		return nil
	case r.cookie(sessionCookie) != "" && r.console.o.hasLogin():
		return ErrLoginRequired
	}

	r.user, err = r.console.o.Host.Identify(r.http)
	return err
}

// afterSession tells a browser that its session has ended, and offers the user that it would be without a login.
func (r *request) afterSession() []block {
	cookie := r.cookie(sessionCookie)
	if _, open := r.console.sessions.find(cookie, r.now); open || cookie == "" || r.posted() {
		return nil
	}

	blocks := []block{notice{Tone: info, Text: "Your session has ended."}}
	if user, err := r.console.o.Host.Identify(r.http); err == nil {
		blocks = append(blocks, &form{URL: address("/logout", "next", localPath(r.get("next"))), Submit: "Continue as " + visible(user.Principal.String())})
	}
	return blocks
}

func (r *request) askForLogin() (*page, error) {
	if !r.background() {
		return r.redirect(address("/login", "next", r.with()))
	}
	r.w.Header().Set("HX-Refresh", "true")
	r.response = &response{status: http.StatusUnauthorized}
	return nil, nil
}

func logIn(r *request) (*page, error) {
	o := &r.console.o
	if !o.hasLogin() {
		return r.redirect("/")
	}
	if err := r.parseForm(maxLoginBytes); err != nil {
		return nil, err
	}
	p := &page{Title: "Log in", Subtitle: "Use the credentials of a Kafka client.", Blocks: r.afterSession()}
	if o.SingleSignOn != nil {
		p.Subtitle, p.Actions = "", []link{r.signOnLink(r.get("next"))}
	}
	if !o.Login {
		return p, nil
	}
	if err := o.Host.CheckLogin(r.http); err != nil {
		if o.SingleSignOn != nil && !r.posted() {
			return p, nil
		}
		return p, err
	}

	tokens := r.console.o.Host.AcceptsTokens()
	if tokens {
		p.Tabs = []link{
			{Text: "Password", URL: r.with("oauth", ""), Current: !r.has("oauth")},
			{Text: "OAuth token", URL: r.with("oauth", "on"), Current: r.has("oauth")},
		}
	}
	fields := []field{
		{Name: "user", Label: "User name", Required: true, Autocomplete: "username"},
		{Name: "password", Label: "Password", Type: password, Required: true, Autocomplete: "current-password"},
	}
	if tokens && r.has("oauth") {
		fields = []field{{Name: "token", Label: "Access token", Type: password, Required: true}}
	}
	p.add(&form{URL: r.with(), Fields: r.fill(fields), Submit: "Log in", Style: primary})
	if !r.posted() {
		return p, nil
	}
	sent := r.http.PostForm
	user, err := r.console.o.Host.LogIn(r.http, Credentials{sent.Get("user"), sent.Get("password"), strings.TrimSpace(sent.Get("token"))})
	if err != nil {
		return p, err
	}
	r.console.sessions.close(r.cookie(sessionCookie))
	r.setCookie(sessionCookie, r.console.sessions.open(user, r.now))
	return r.redirect(localPath(r.get("next")))
}

// localPath returns next if it cannot lead to another site, and the overview otherwise.
func localPath(next string) string {
	if len(next) < 2 || next[0] != '/' || next[1] < 'a' || next[1] > 'z' {
		return "/"
	}
	return next
}

func logOut(r *request) (*page, error) {
	r.console.sessions.close(r.cookie(sessionCookie))
	r.setCookie(sessionCookie, "")
	if next := r.http.URL.Query().Get("next"); next != "" {
		return r.redirect(localPath(next))
	}
	return r.redirect("/login")
}
