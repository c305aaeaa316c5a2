package sso

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"
)

const (
	discoveryPath     = "/.well-known/openid-configuration"
	maxDiscoveryBytes = 1 << 20
	discoveryLifetime = 10 * time.Minute
	// retryInterval protects a failing provider from anonymous callers.
	retryInterval = time.Second
)

// endpoints is the part of the discovery document that a login needs.
type endpoints struct {
	Issuer        string   `json:"issuer"`
	Authorization string   `json:"authorization_endpoint"`
	Token         string   `json:"token_endpoint"`
	Keys          string   `json:"jwks_uri"`
	AuthMethods   []string `json:"token_endpoint_auth_methods_supported"`
}

// discovery is the outcome of the last attempt to read the document.
type discovery struct {
	endpoints *endpoints
	err       error
	expires   time.Time
}

// discover returns the provider's endpoints.
func (p *Provider) discover(ctx context.Context) (*endpoints, error) {
	if d := p.discovered.Load(); d != nil && p.clock.Now().Before(d.expires) {
		return d.endpoints, d.err
	}
	slot, err := p.reserve(ctx)
	if err != nil {
		return nil, err
	}
	defer slot.Release()
	d := p.discovered.Load()
	if d == nil || !p.clock.Now().Before(d.expires) {
		found, err := p.readEndpoints(ctx)
		if d = (&discovery{found, nil, p.clock.Now().Add(discoveryLifetime)}); err != nil {
			d = &discovery{nil, unavailable(fmt.Errorf("discovery of %sissuer: %w", prefix, err)), p.clock.Now().Add(retryInterval)}
		}
		if ctx.Err() == nil { // A caller that disconnects must not fail the logins of others.
			p.discovered.Store(d)
		}
	}
	return d.endpoints, d.err
}

func (p *Provider) readEndpoints(ctx context.Context) (*endpoints, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(p.issuer, "/")+discoveryPath, nil)
	if err != nil {
		return nil, err
	}
	response, err := p.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s returned HTTP status %d", request.URL, response.StatusCode)
	}
	var e endpoints
	if err := json.NewDecoder(io.LimitReader(response.Body, maxDiscoveryBytes)).Decode(&e); err != nil {
		return nil, fmt.Errorf("%s is not a JSON document of at most %d bytes: %w", request.URL, maxDiscoveryBytes, err)
	}
	if e.Issuer != p.issuer {
		return nil, fmt.Errorf("the provider's issuer is %.200q, but the setting is %q; they must be equal", e.Issuer, p.issuer)
	}
	for _, endpoint := range [][2]string{{"authorization_endpoint", e.Authorization}, {"token_endpoint", e.Token}, {"jwks_uri", e.Keys}} {
		if u, ok := parseURL(endpoint[1]); !ok || !isProtected(u) || u.Scheme == "http" && request.URL.Scheme == "https" {
			return nil, fmt.Errorf("the provider's %s is not an https URL", endpoint[0])
		}
	}
	return &e, nil
}

// configure fixes how the client authenticates. Otherwise package oauth2 would send a rejected code a second time.
func (e *endpoints) configure(c oauth2.Config) *oauth2.Config {
	c.Endpoint = oauth2.Endpoint{AuthURL: e.Authorization, TokenURL: e.Token, AuthStyle: oauth2.AuthStyleInHeader}
	if c.ClientSecret == "" || slices.Contains(e.AuthMethods, "client_secret_post") && !slices.Contains(e.AuthMethods, "client_secret_basic") {
		c.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return &c
}
