package sso

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/oauth2"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// maxCalls bounds the concurrent calls to the provider, and callPatience the wait for a turn.
	maxCalls     = 8
	callPatience = 5 * time.Second
	maxCodeBytes = 8 << 10
)

const errNoLogin authn.ClientError = "this browser has no login with that state: it was used, is older than ten minutes, or cookies are blocked"

// Login is what a browser keeps between Start and Finish.
type Login struct{ State, Verifier string }

// NewLogin returns a random login.
func NewLogin() Login { return Login{State: rand.Text(), Verifier: oauth2.GenerateVerifier()} }

// nonce is a hash of the verifier, so the URL of a login does not reveal what its cookie holds.
func (l Login) nonce() string { return oauth2.S256ChallengeFromVerifier("nonce " + l.Verifier) }

// Provider is the client of an OpenID Connect provider. It is safe for concurrent use.
type Provider struct {
	issuer  string
	console url.URL
	oauth   oauth2.Config // without the endpoints
	session time.Duration
	client  *http.Client
	tokens  *authn.IDTokens
	clock   clock.Clock
	logger  *slog.Logger

	calls      *memory.Share
	discovered atomic.Pointer[discovery]
	failedAt   atomic.Pointer[time.Time] // when the provider last failed a login; nil after a successful one
	tasks      *task.Group
}

// Console returns the scheme and host at which browsers reach the console.
func (p *Provider) Console() *url.URL { return new(p.console) }

// Probe reads the discovery document in the background, and logs a failure. It does nothing if p is nil.
func (p *Provider) Probe() {
	if p == nil {
		return
	}
	p.tasks.Go(func(ctx context.Context) {
		if _, err := p.discover(ctx); err != nil && ctx.Err() == nil {
			p.logger.Warn("failed to query the OpenID Connect provider; single sign-on fails until it responds; check "+
				prefix+"issuer and "+prefix+"ca.file", "error", err)
		}
	})
}

// Close ends the probe. It does nothing if p is nil.
func (p *Provider) Close() {
	if p != nil {
		p.tasks.Close()
	}
}

// Start returns the URL at which the user logs in.
func (p *Provider) Start(ctx context.Context, l Login) (string, error) {
	e, err := p.discover(ctx)
	if err != nil {
		return "", err
	}
	return e.configure(p.oauth).AuthCodeURL(l.State, oauth2.S256ChallengeOption(l.Verifier), oauth2.SetAuthURLParam("nonce", l.nonce())), nil
}

// Finish verifies the parameters of a callback. The identity expires with the session, not with the token.
func (p *Provider) Finish(ctx context.Context, l Login, callback url.Values, users *authn.Service) (id authn.Identity, _ error) {
	code := callback.Get("code")
	switch {
	case l.State == "" || l.Verifier == "" || l.State != callback.Get("state"):
		return id, errNoLogin
	case callback.Has("iss") && callback.Get("iss") != p.issuer: // RFC 9207
		return id, fmt.Errorf("the callback's issuer is not %q", p.issuer)
	case callback.Has("error"):
		return id, authn.ClientError("the provider rejected the login with " + errorCode(callback.Get("error")))
	case code == "" || len(code) > maxCodeBytes:
		return id, fmt.Errorf("the callback has no code of at most %d bytes", maxCodeBytes)
	}
	e, err := p.discover(ctx)
	if err != nil {
		return id, err
	}
	slot, err := p.reserve(ctx)
	if err != nil {
		return id, err
	}
	defer slot.Release()
	token, err := e.configure(p.oauth).Exchange(context.WithValue(ctx, oauth2.HTTPClient, p.client), code, oauth2.VerifierOption(l.Verifier))
	if err != nil {
		return id, p.noted(ctx, exchangeError(err))
	}
	raw, _ := token.Extra("id_token").(string)
	if raw == "" {
		return id, errors.New("the provider returned no ID token; allow the scope openid for this client")
	}
	if id, err = p.tokens.Verify(ctx, e.Keys, raw, l.nonce(), users); err != nil {
		return authn.Identity{}, p.noted(ctx, err)
	}
	p.failedAt.Store(nil)
	id.Expires = p.clock.Now().Add(p.session)
	return id, nil
}

func (p *Provider) reserve(ctx context.Context) (memory.Reservation, error) {
	slot, err := p.calls.ReserveWithin(ctx, 1, callPatience)
	if err != nil {
		err = unavailable(fmt.Errorf("%d other logins are waiting for it", maxCalls))
	}
	return slot, err
}

func unavailable(cause error) error { return fmt.Errorf("%w: %w", authn.ErrProviderUnavailable, cause) }

// exchangeError leaves out the body of the response, which may repeat the code or the secret.
func exchangeError(err error) error {
	var rejected *oauth2.RetrieveError
	if !errors.As(err, &rejected) {
		return unavailable(fmt.Errorf("token endpoint: %w", err))
	}
	status, code := rejected.Response.StatusCode, errorCode(rejected.ErrorCode)
	err = fmt.Errorf("the token endpoint returned HTTP status %d with %s", status, code)
	if status >= http.StatusInternalServerError || status == http.StatusTooManyRequests {
		return unavailable(err)
	}
	switch err = fmt.Errorf("the provider rejected the code: %w", err); {
	case code == "invalid_client" || code == "unauthorized_client":
		return fmt.Errorf("%w; %w", err, errClientRejected)
	case code == "invalid_grant":
		return fmt.Errorf("%w: the code was used before, has expired or belongs to another login", err)
	}
	return err
}

// registeredError matches the error codes of OAuth and OpenID Connect, which have no room for a secret.
var registeredError = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z]{1,16}(_[a-z]{1,16}){1,3}$`) })

func errorCode(text string) string {
	if !registeredError().MatchString(text) {
		return "an unknown error"
	}
	return text
}
