package sso

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

const (
	prefix       = "sluice.console.oidc."
	callbackPath = "/login/callback"

	issuerKey   = "sluice.console.oidc.issuer"
	clientKey   = "sluice.console.oidc.client.id"
	secretKey   = "sluice.console.oidc.client.secret"
	redirectKey = "sluice.console.oidc.redirect.url"
	scopesKey   = "sluice.console.oidc.scopes"
	allowedKey  = "sluice.console.oidc.allowed.groups"
	sessionKey  = "sluice.console.oidc.session.ms"
	caKey       = "sluice.console.oidc.ca.file"
)

type settings struct{ *config.Static }

func (s settings) list(name string) (values []string) {
	for value := range strings.SplitSeq(s.Get(name), ",") {
		if value = strings.TrimSpace(value); value != "" {
			values = append(values, value)
		}
	}
	return values
}

// Load checks the settings and logs its warnings, without contacting the provider. It returns nil if single sign-on is off.
func Load(static *config.Static, c clock.Clock, n network.Network, logger *slog.Logger) (*Provider, error) {
	s := settings{static}
	if static.IsDedicatedController() {
		return nil, nil
	}
	if s.Get(issuerKey) == "" {
		if s.Get(clientKey)+s.Get(redirectKey)+s.Get(allowedKey) != "" {
			logger.Warn("single sign-on is off, and its settings have no effect; set " + prefix + "issuer")
		}
		return nil, nil
	}
	console, redirectErr := s.console()
	client, caErr := authn.ProviderClient(n, map[string]string{"ssl.ca.location": s.Get(caKey)})
	if caErr != nil {
		caErr = fmt.Errorf("%sca.file: %w", prefix, cmp.Or(errors.Unwrap(errors.Unwrap(caErr)), caErr))
	}
	tokens, claimsErr := authn.NewIDTokens(static, client, c, logger)
	if err := errors.Join(s.check(), redirectErr, caErr, claimsErr); err != nil {
		return nil, err
	}
	s.warn(logger, console)
	return &Provider{
		issuer: s.Get(issuerKey), console: *console, client: client, tokens: tokens, clock: c, logger: logger,
		oauth: oauth2.Config{
			ClientID: s.Get(clientKey), ClientSecret: s.Get(secretKey), RedirectURL: s.Get(redirectKey), Scopes: s.list(scopesKey),
		},
		session: units.Duration(config.NewResolver(static).Layers().BrokerNumber(sessionKey), time.Millisecond),
		calls:   memory.NewSlots(maxCalls), tasks: task.NewGroup(c, nil),
	}, nil
}

// check does not repeat a URL, which may hold a password.
func (s settings) check() error {
	var errs []error
	require := func(ok bool, text string) {
		if !ok {
			errs = append(errs, errors.New(prefix+text))
		}
	}
	issuer, ok := parseURL(s.Get(issuerKey))
	require(ok && isProtected(issuer) && !strings.Contains(s.Get(issuerKey), "?"),
		"issuer must be an https URL without a user, query or fragment; http is allowed only on loopback")
	require(!strings.HasSuffix(s.Get(issuerKey), discoveryPath), "issuer must not end with "+discoveryPath)
	require(s.Get(clientKey) != "", "client.id is required for single sign-on")
	require(slices.Contains(s.list(scopesKey), "openid"), "scopes must be a list with commas that includes openid")
	acls := s.Authorization()
	require(len(s.list(allowedKey)) > 0 || acls.Enabled && !acls.AllowIfNoACL,
		"allowed.groups is not set, so every user of the provider would have access: set it, or set authorizer.class.name "+
			"with allow.everyone.if.no.acl.found=false")
	return errors.Join(errs...)
}

// console returns the console's public address.
func (s settings) console() (*url.URL, error) {
	u, ok := parseURL(s.Get(redirectKey))
	if path := s.HTTP().BasePath + callbackPath; !ok || u.RequestURI() != path {
		return nil, errors.New(prefix + "redirect.url must be the console's public address, such as https://sluice.example.com" + path +
			"; any path before " + callbackPath + " must equal sluice.http.base.path")
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host}, nil
}

func (s settings) warn(logger *slog.Logger, console *url.URL) {
	if !isProtected(console) {
		logger.Warn(prefix + "redirect.url uses http, so session cookies are sent unencrypted; use https")
	}
	if s.Get("sluice.console.enable") != "true" {
		logger.Warn(prefix + "issuer is set, but sluice.console.enable=false leaves no page to log in to")
	}
	if !authn.Required(s.Static) {
		logger.Warn(prefix + "issuer protects only HTTP: Kafka clients need no login, and programs have no password for /api/v1 " +
			"and the schema registry; add a SASL listener")
	}
}

func parseURL(text string) (*url.URL, bool) {
	u, err := url.Parse(text)
	return u, err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Hostname() != "" && u.User == nil && !strings.Contains(text, "#")
}

// isProtected reports whether the traffic to a URL is encrypted or stays on the machine.
func isProtected(u *url.URL) bool {
	addr, _ := netip.ParseAddr(u.Hostname()) // A name gives the zero address.
	return u.Scheme == "https" || u.Hostname() == "localhost" || addr.IsLoopback()
}
