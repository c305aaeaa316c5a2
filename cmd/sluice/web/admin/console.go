package admin

import (
	"net/http"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/decode"
	"github.com/sluicelog/sluice/cmd/sluice/web/console"
	"github.com/sluicelog/sluice/cmd/sluice/web/delegate"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Console configures the web console.
type Console struct {
	// Decoder converts records for display. Server.Stop closes it.
	Decoder *decode.Decoder
}

// consoleRoutes adds the console, and a root page that is its overview for browsers and a list of routes for other clients.
func (s *Server) consoleRoutes(mux *http.ServeMux) {
	plain := s.o.Access.forMonitors(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { say(w, http.StatusOK, index) }))
	overview := plain
	if a := &s.o.Access; s.o.Console != nil {
		c := console.New(console.Options{
			Host: consoleHost{s}, Decoder: s.o.Console.Decoder, Logger: s.o.Logger, Version: s.o.Version, Login: a.SASL, ACLs: a.ACLs,
			ReadOnly: a.ReadOnly, NoRecords: s.o.Records == RecordsNone, NoTransactions: a.Transactions == RecordsNone,
			SingleSignOn: a.SingleSignOn, BasePath: s.o.BasePath,
		})
		c.Register(mux)
		s.console = c
		overview = c.Overview()
	}
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Vary", "Accept")
		if strings.Contains(r.Header.Get("Accept"), "text/html") || r.Header.Get("HX-Request") != "" {
			overview.ServeHTTP(w, r)
		} else {
			plain.ServeHTTP(w, r)
		}
	})
}

var errNotServing = ops.Errorf(ops.Unavailable, "this broker is starting or stopping; /readyz?verbose has the details")

// consoleHost implements console.Host.
type consoleHost struct{ s *Server }

// Check implements console.Host.
func (h consoleHost) Check(r *http.Request) error {
	if !h.s.o.Access.allowsHost(r) {
		return ops.Errorf(ops.Denied, hostDenied, hostOf(r))
	}
	return nil
}

// Identify implements console.Host.
func (h consoleHost) Identify(r *http.Request) (console.User, error) {
	a, src := &h.s.o.Access, h.s.source.Load()
	if src == nil {
		return console.User{}, errNotServing
	}
	switch id, rejected := h.s.authenticate(r, src.Broker); {
	case rejected != nil:
		return console.User{}, rejected.forConsole()
	case !id.Principal.IsZero():
		return console.User{Principal: id.Principal, Expires: id.Expires}, nil
	case !a.LoginRequired && (isLocal(r) || a.AllowRemote):
		return console.User{Principal: authn.Anonymous}, nil
	case a.SASL || a.SingleSignOn != nil:
		return console.User{}, console.ErrLoginRequired
	case a.LoginRequired:
		return console.User{}, ops.Errorf(ops.Denied, "the console requires a client certificate on an https:// listener")
	}
	return console.User{}, ops.Errorf(ops.Denied,
		"without authentication the console is available only on localhost, without a proxy; use an SSH tunnel, add a SASL listener and log in, "+
			"or set sluice.console.allow.remote=true")
}

// LogIn implements console.Host.
func (h consoleHost) LogIn(r *http.Request, c console.Credentials) (console.User, error) {
	src := h.s.source.Load()
	if src == nil {
		return console.User{}, errNotServing
	}
	if c.Token != "" {
		id, rejected := h.s.logIn(r, src.Broker, credentials{mechanism: bearer, secret: c.Token})
		if rejected != nil {
			return console.User{}, rejected.forConsole()
		}
		return forSession(r, src.Broker, console.User{Principal: id.Principal, Expires: id.Expires})
	}
	users, name := src.Broker.Authn, strings.Clone(c.User) // The session must not retain the form, which holds the password.
	stamp := users.PasswordStamp(name)
	id, rejected := h.s.logIn(r, src.Broker, credentials{"Form", name, c.Password})
	if rejected != nil {
		return console.User{}, rejected.forConsole()
	}
	return forSession(r, src.Broker, console.User{Principal: id.Principal, Revoked: func() bool { return users.PasswordStamp(name) != stamp }})
}

// CheckLogin implements console.Host.
func (h consoleHost) CheckLogin(r *http.Request) error {
	if h.s.exposesLogin(r) {
		return ops.Errorf(ops.Denied, clearTextDenied)
	}
	return nil
}

// ExposesSecrets implements console.Host.
func (h consoleHost) ExposesSecrets(r *http.Request) bool {
	src := h.s.source.Load()
	if src == nil || (r.TLS == nil && !loopback(r.RemoteAddr)) {
		return true
	}
	return replicatesInClearText(src.Broker.Config, src.Broker.Controller.Image().Nodes())
}

// AcceptsTokens implements console.Host.
func (h consoleHost) AcceptsTokens() bool { return h.s.acceptsBearer() }

// forConsole returns the error that the console shows, or nil for no rejection.
func (r *rejection) forConsole() error {
	switch {
	case r == nil:
		return nil
	case r.status == http.StatusTooManyRequests:
		return ops.Codef(ops.Unavailable, r.code, "%s", r.message)
	}
	return ops.Errorf(ops.Denied, "%s", strings.Replace(r.message, invalidCredentials, "the credentials are not valid", 1))
}

// Connect implements console.Host.
func (h consoleHost) Connect(r *http.Request, u console.User) (*ops.Client, error) {
	src := h.s.source.Load()
	if src == nil || src.Connect == nil {
		return nil, errNotServing
	}
	if u.Principal != authn.Anonymous && h.s.lacksCertificate(r, src.Broker) { // A session does not replace the certificate.
		return nil, ops.Errorf(ops.Denied, certificateRequired)
	}
	actor := actorOf(r)
	actor.Principal = u.Principal
	if err := src.Broker.Authorizer.Admit(actor); err != nil {
		return nil, ops.Errorf(ops.Denied, "%w", err)
	}
	if err := src.Broker.Exclude(effective(src.Broker, u.Principal)); err != nil {
		return nil, ops.Errorf(ops.Unavailable, "%w", err)
	}
	return src.Connect(delegate.Caller{
		Principal: u.Principal, Addr: actor.Addr, Expires: u.Expires, Memory: memory.HoldFrom(r.Context()),
		UserAgent: actor.UserAgent, Cleartext: actor.Cleartext,
	})
}

// MayDescribe implements console.Host.
func (h consoleHost) MayDescribe(r *http.Request, u console.User, resource acl.Resource) bool {
	return h.permits(r, u, acl.Describe, resource)
}

// MayDescribeQuotas implements console.Host.
func (h consoleHost) MayDescribeQuotas(r *http.Request, u console.User) bool {
	return h.permits(r, u, acl.DescribeConfigs, acl.Cluster())
}

func (h consoleHost) permits(r *http.Request, u console.User, op acl.Operation, resource acl.Resource) bool {
	actor, src := anonymous(r.RemoteAddr, r.Pattern), h.s.source.Load()
	if src == nil {
		return false
	}
	actor.Principal = effective(src.Broker, u.Principal)
	return src.Broker.Authorizer.Permits(actor, op, resource)
}
