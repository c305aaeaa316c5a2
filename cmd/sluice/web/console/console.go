package console

import (
	"context"
	"errors"
	"html/template"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/decode"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/cmd/sluice/web/sso"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// requestTimeout need not follow the distance, because it holds 100 round trips of 150 ms.
const (
	maxRequests       = 8
	maxFormBytes      = 256 << 10
	maxLargeFormBytes = 4 << 20
	maxLoginBytes     = 64 << 10
	requestTimeout    = 15 * time.Second

	contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
)

// ErrLoginRequired makes the console show its login page.
var ErrLoginRequired = errors.New("a login is required")

// User is an admitted caller.
type User struct {
	Principal acl.Principal
	Expires   time.Time // zero if the credentials do not expire
	// DisplayName is shown beside the principal. It may be empty.
	DisplayName string
	// Revoked, if set, reports whether the user is blocked, or its password differs from that at the login. It must not wait.
	Revoked func() bool
}

// Credentials are a user name and password, or an OAuth token.
type Credentials struct{ User, Password, Token string }

// Host is the broker that serves the console.
type Host interface {
	// Check rejects a request for an unknown host name.
	Check(r *http.Request) error
	// Identify admits a request that has no session.
	Identify(r *http.Request) (User, error)
	// CheckLogin returns an error if the request's connection must not carry a password or token.
	CheckLogin(r *http.Request) error
	// ExposesSecrets reports whether a secret that the request stores in the metadata would cross a network without TLS.
	ExposesSecrets(r *http.Request) bool
	// LogIn verifies credentials. It audits and delays a failure.
	LogIn(r *http.Request, c Credentials) (User, error)
	// AcceptsTokens reports whether LogIn can verify OAuth tokens.
	AcceptsTokens() bool
	// StartSignOn returns the provider's URL for a login. It audits a failure.
	StartSignOn(r *http.Request, login sso.Login) (string, error)
	// FinishSignOn verifies the provider's callback. The login is zero if the browser has none with the callback's
	// state. It audits and delays a failure.
	FinishSignOn(r *http.Request, login sso.Login) (User, error)
	// Connect returns a client that acts as the user.
	Connect(r *http.Request, u User) (*ops.Client, error)
	// Registry returns the cluster's schema registry, which acts as the user.
	Registry(r *http.Request, u User) (*schemas.Registry, error)
	// MayDescribe reports whether the user has the Describe permission.
	MayDescribe(r *http.Request, u User, resource acl.Resource) bool
	// MayDescribeQuotas reports whether the user has the DescribeConfigs permission on the cluster.
	MayDescribeQuotas(r *http.Request, u User) bool
	// Activity queries all brokers.
	Activity(ctx context.Context, q activity.Query) activity.Report
}

// Options configure a Console.
type Options struct {
	Host    Host
	Decoder *decode.Decoder
	Logger  *slog.Logger
	Version string
	// BasePath precedes every local URL in a response. Requests and handlers have paths without it.
	BasePath string
	// Login enables the login with a password or token.
	Login bool
	// SingleSignOn, if set, enables the login through a provider.
	SingleSignOn *sso.Provider
	// ACLs is set if the broker has an authorizer.
	ACLs     bool
	ReadOnly bool
	// NoRecords and NoTransactions disable the pages that show them.
	NoRecords, NoTransactions bool
}

func (o *Options) hasLogin() bool { return o.Login || o.SingleSignOn != nil }

// Console serves the pages.
type Console struct {
	o         Options
	sessions  sessions
	origins   http.CrossOriginProtection
	working   *memory.Share // has a slot for each running handler
	templates func() *template.Template
}

// New returns a console.
func New(o Options) *Console {
	c := &Console{o: o, working: memory.NewSlots(maxRequests)}
	c.templates = sync.OnceValue(c.parseTemplates)
	return c
}

// handler builds a page. With an error, it may return the part of the page that it has built.
// It returns no page after it has set request.response.
type handler func(*request) (*page, error)

// public serves a handler that needs no user.
func (c *Console) public(h handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("Content-Security-Policy", contentPolicy)
		w.Header().Set("Cross-Origin-Opener-Policy", "same-origin")
		w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
		w.Header().Set("Referrer-Policy", "strict-origin")
		w.Header().Set("Cache-Control", "no-store")
		ctx, cancel := context.WithTimeout(req.Context(), requestTimeout)
		defer cancel()
		r := &request{http: req, w: w, ctx: ctx, console: c, now: time.Now()}
		var p *page
		err := c.o.Host.Check(req)
		if err == nil && c.origins.Check(req) != nil {
			err = ops.Errorf(ops.Denied, "the request came from another web site")
		}
		if err == nil {
			p, err = h(r)
		}
		r.respond(p, err)
	})
}

// private serves a handler with a user and a client.
func (c *Console) private(h handler) http.Handler {
	return c.public(func(r *request) (*page, error) {
		if err := r.identify(); errors.Is(err, ErrLoginRequired) {
			return r.askForLogin()
		} else if err != nil {
			return nil, err
		}
		peer, _ := netip.ParseAddrPort(r.http.RemoteAddr) // Without an address, anonymous users count as one.
		memory.HoldFrom(r.ctx).SetOwner(memory.OwnerOf(r.user.Principal.String(), peer.Addr()))
		if err := r.parseForm(r.formLimit()); err != nil {
			return nil, err
		}
		turn, err := c.working.ReserveContext(r.ctx, 1)
		if err != nil {
			return nil, ops.Errorf(ops.Unavailable, "the console is busy with other requests; try again")
		}
		defer turn.Release()
		return nil, r.withinBudget(h)
	})
}
