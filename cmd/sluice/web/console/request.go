package console

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/httpbudget"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/decode"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/acl"
)

// request is one HTTP request with its user.
type request struct {
	http    *http.Request
	w       http.ResponseWriter
	ctx     context.Context
	console *Console
	now     time.Time

	user     User
	loggedIn bool // the user has a session
	client   *ops.Client
	// registry is the cluster's. decoder uses it too, unless the operator has named another.
	registry *schemas.Registry
	decoder  *decode.Decoder
	// guards is the cache of guard.
	guards map[string]topics.Guard
	// response replaces the page, if it is set.
	response *response
}

func invalid(format string, args ...any) error {
	return ops.Errorf(ops.Invalid, format, args...)
}

func (r *request) parseForm(limit int64) error {
	httpbudget.LimitBody(r.w, r.http, limit)
	if err := r.http.ParseForm(); err != nil {
		return invalid("cannot read the form (limit %s): %v", size(limit), err)
	}
	return nil
}

func (r *request) get(name string) string { return r.http.Form.Get(name) }
func (r *request) has(name string) bool   { return r.get(name) != "" }
func (r *request) topic() string          { return r.http.PathValue("topic") }
func (r *request) posted() bool           { return r.http.Method == http.MethodPost }

// background reports whether a script sent the request.
func (r *request) background() bool { return r.http.Header.Get("HX-Request") != "" }

// integer returns a parameter that must be between low and high, or the fallback if it is empty.
func (r *request) integer(name string, fallback, low, high int64) (int64, error) {
	if !r.has(name) {
		return fallback, nil
	}
	n, err := strconv.ParseInt(strings.TrimSpace(r.get(name)), 10, 64)
	if err != nil || n < low || n > high {
		return 0, invalid("%s must be a whole number from %d to %d, not %.40q", name, low, high, r.get(name))
	}
	return n, nil
}

// matches reports whether one of the texts contains the text in the search box.
func (r *request) matches(texts ...string) bool {
	q := strings.ToLower(strings.TrimSpace(r.get("q")))
	return slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(strings.ToLower(s), q) })
}

// nothing describes an empty list, unless the search box has emptied it.
func (r *request) nothing(title, text string) empty {
	if r.has("q") {
		return empty{"No matches", "Nothing matches “" + r.get("q") + "”."}
	}
	return empty{title, text}
}

// with returns the URL of the request with some parameters replaced.
func (r *request) with(pairs ...string) string {
	return withQuery(r.http.URL.EscapedPath(), r.http.URL.Query(), pairs)
}

// changes returns links to dialogs, or none in read-only mode.
func (r *request) changes(links ...link) []link {
	if r.console.o.ReadOnly {
		return nil
	}
	return links
}

// clusterChanges is changes for dialogs that need more than one broker.
func (r *request) clusterChanges(brokers int, links ...link) []link {
	if brokers < 2 {
		return nil
	}
	return r.changes(links...)
}

// tabs marks the link to the current path.
func (r *request) tabs(links ...link) []link {
	for i := range links {
		path, _, _ := strings.Cut(links[i].URL, "?")
		links[i].Current = path == r.http.URL.EscapedPath()
	}
	return links
}

// cookieName includes the port, because browsers share cookies between the brokers of one host.
func (r *request) cookieName(name string) string { return name + (&url.URL{Host: r.http.Host}).Port() }

func (r *request) cookie(name string) string {
	c, err := r.http.Cookie(r.cookieName(name))
	if err != nil {
		return ""
	}
	value, _ := url.QueryUnescape(c.Value) // A malformed cookie counts as absent.
	return value
}

// setCookie deletes the cookie if the value is empty.
func (r *request) setCookie(name, value string) { http.SetCookie(r.w, r.newCookie(name, value)) }

func (r *request) newCookie(name, value string) *http.Cookie {
	c := &http.Cookie{
		Name: r.cookieName(name), Value: url.QueryEscape(value), Path: r.console.url("/"), HttpOnly: true, SameSite: http.SameSiteLaxMode,
		Secure: r.http.TLS != nil || strings.HasPrefix(r.http.Header.Get("Origin"), "https://"),
	}
	if value == "" {
		c.MaxAge = -1
	}
	return c
}

func (r *request) mayDescribe(resource acl.Resource) bool {
	return r.console.o.Host.MayDescribe(r.http, r.user, resource)
}

func (r *request) slot() activity.Slot { return activity.LastSlot(r.now) }

// activity returns the part of the brokers' reports that the user may see.
func (r *request) activity(q activity.Query) *activity.Report {
	q.Until, q.Connections = r.slot(), q.Connections && r.mayDescribe(acl.Cluster())
	q.InFlightTopics = slices.DeleteFunc(q.InFlightTopics, func(topic string) bool {
		return !r.mayDescribe(acl.Topic(topic)) || !r.mayDescribe(acl.Group(q.Groups[0]))
	})
	report := r.console.o.Host.Activity(r.ctx, q)
	report.Restrict(r.mayDescribe)
	if len(report.Throttles) > 0 && !r.console.o.Host.MayDescribeQuotas(r.http, r.user) {
		report.HideQuotaRules()
	}
	return &report
}

// warnIfPartial adds a notice if a report is incomplete.
func (p *page) warnIfPartial(report *activity.Report) {
	switch {
	case len(report.Missing) > 0:
		p.add(notice{warn, "Live figures are incomplete.", "No data from broker " + idList(report.Missing) +
			". It is unreachable or overloaded."})
	case len(report.Coverage.Lost) > 0:
		p.add(notice{info, "The charts omit some minutes.", "The samples of broker " + idList(report.Coverage.Lost) +
			" were lost when it stopped."})
	case report.Truncated:
		p.add(notice{warn, "Live figures are incomplete.", "A broker has more series or rows than the console keeps."})
	}
}
