package authn

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

const (
	oidcPrefix    = "sluice.console.oidc."
	oidcFilterKey = "sluice.console.oidc.groups.filter"
	// maxNameBytes is OpenID Connect's limit for sub.
	maxNameBytes = 255
)

// ErrProviderUnavailable marks a login that failed because an OpenID Connect provider gave no usable response.
var ErrProviderUnavailable = errors.New("the identity provider is not available")

// IDTokens verifies the ID tokens of the console's single sign-on. It is safe for concurrent use.
type IDTokens struct {
	verifier      oauthVerifier // without keys
	client        *http.Client
	logger        *slog.Logger
	displayClaim  string
	allowedGroups []string
	superUsers    []string
	keys          atomic.Pointer[keySet]
}

// NewIDTokens checks the settings that concern the claims, and logs its warnings.
func NewIDTokens(static *config.Static, client *http.Client, c clock.Clock, logger *slog.Logger) (*IDTokens, error) {
	settings := scope{static: static}
	groups, err := consoleGroupsClaim(settings)
	if err != nil {
		return nil, err
	}
	t := &IDTokens{client: client, logger: logger, superUsers: static.Authorization().SuperUsers, verifier: oauthVerifier{
		issuer: settings.get(oidcPrefix + "issuer"), audiences: []string{settings.get(oidcPrefix + "client.id")}, clock: c,
		groups: groups, skew: 30 * time.Second, idTokens: true,
	}}
	t.verifier.nameClaim, t.displayClaim = consoleNames(static)
	t.verifier.trustName = trustsNames(static) && t.verifier.nameClaim == settings.get(nameClaimKey) ||
		slices.Contains(profileClaims, t.verifier.nameClaim) // consoleNames returns one only if it is trusted.
	if claim := t.verifier.nameClaim; t.displayClaim != "" {
		logger.Warn(oidcUserKey + " is " + t.displayClaim + ", which is only displayed; ACLs apply to the claim " + claim + namesAdvice)
	} else if claim == "email" && !t.verifier.trustName {
		logger.Warn(oidcUserKey + " is " + claim + ": a person who can edit this claim gets another name, and escapes a Deny" + namesAdvice)
	}
	for _, name := range settings.list(oidcPrefix + "allowed.groups") {
		switch name = strings.TrimSpace(name); {
		case groups == nil:
			return nil, fmt.Errorf("%sallowed.groups needs %[1]sgroups.claim", oidcPrefix)
		case !groups.filter.MatchString(name):
			return nil, fmt.Errorf("%sallowed.groups has the group %q, which %s drops", oidcPrefix, name, groups.filterKey)
		}
		t.allowedGroups = append(t.allowedGroups, name)
	}
	t.compareWithListeners(static)
	return t, nil
}

// consoleGroupsClaim takes what the console's settings leave unset from those of the broker.
func consoleGroupsClaim(settings scope) (*GroupsClaim, error) {
	filterKey := GroupsFilterKey
	if _, set := settings.own(oidcFilterKey); set {
		filterKey = oidcFilterKey
	}
	claimKey := GroupsClaimKey
	for _, key := range []string{confluentGroupsKey, GroupsClaimKey, oidcPrefix + "groups.claim"} {
		if _, set := settings.own(key); set {
			claimKey = key
		}
	}
	return NewGroupsClaim(claimKey, settings.get(claimKey), filterKey, settings.get(filterKey))
}

// compareWithListeners warns of the listeners that would accept an ID token, or that know other names or groups than the console.
func (t *IDTokens) compareWithListeners(static *config.Static) {
	for _, settings := range oauthScopes(static) {
		if why := twoNames(t.verifier.issuer, settings.get(nameClaimKey), t.verifier.nameClaim); why != "" {
			t.logger.Warn("a person can have one name on listener " + settings.listener + " and another in the console, so a Deny misses one: " +
				why + "; check " + nameClaimKey + " and " + oidcUserKey + namesAdvice)
		}
		if audiences := settings.list("sasl.oauthbearer.expected.audience"); len(audiences) == 0 || slices.Contains(audiences, t.verifier.audiences[0]) {
			t.logger.Warn("listener " + settings.listener + " accepts the audience of " + oidcPrefix + "client.id, so an ID token of the console " +
				"may be a Kafka credential; set sasl.oauthbearer.expected.audience to another value")
		}
		if groups, _ := settings.groupsClaim(); groups != nil && t.verifier.groups == nil { // Load reports the error.
			t.logger.Warn("listener " + settings.listener + " reads groups, but single sign-on does not, so a Deny for a group does not apply " +
				"in the console; set " + oidcPrefix + "groups.claim")
		}
	}
}

// keysAt returns the cache of the keys at a URL, which the provider's discovery document may change.
func (t *IDTokens) keysAt(location *url.URL) *keySet {
	keys := t.keys.Load()
	if keys == nil || keys.url.String() != location.String() {
		keys = &keySet{
			url: location, client: t.client, clock: t.verifier.clock, logger: t.logger, loading: make(chan struct{}, 1), maxAge: time.Hour,
		}
		keys.state.Store(&keySetState{}) // expired, so the first login loads the keys
		t.keys.Store(keys)
	}
	return keys
}

// Verify returns the user of an ID token, if that user may log in. It takes the signing keys from keysURL.
func (t *IDTokens) Verify(ctx context.Context, keysURL, raw, nonce string, users *Service) (none Identity, _ error) {
	location, err := url.Parse(keysURL)
	if err != nil {
		return none, err
	}
	parsed, err := jose.ParseSignedCompact(raw, signingAlgorithms)
	if err != nil {
		return none, errors.New("the ID token is not a JWT with an asymmetric signature; select an algorithm such as RS256 at the provider")
	}
	keys := t.keysAt(location)
	token, err := keys.verify(ctx, parsed)
	if err != nil && keys.state.Load().failed {
		return none, fmt.Errorf("%w: its signing keys could not be loaded", ErrProviderUnavailable)
	} else if err != nil {
		return none, err
	}
	id, err := t.verifier.identify(token, false)
	if err != nil {
		return none, err
	}
	c, _ := parseClaims(token.payload, false) // identify has parsed them too.
	if err := t.admit(id.Principal, c, nonce, users); err != nil {
		return none, fmt.Errorf("%.300s: %w", id.Principal, err)
	}
	if json.Unmarshal(c.all[t.displayClaim], &id.DisplayName) != nil || len(id.DisplayName) > maxNameBytes {
		id.DisplayName = ""
	}
	return Identity{Principal: id.Principal, DisplayName: id.DisplayName}, nil
}

func (t *IDTokens) admit(p acl.Principal, c claims, nonce string, users *Service) error {
	switch nameClaim := t.verifier.nameClaim; {
	case !c.has("nonce", nonce):
		return errors.New("the token's nonce is not that of this login")
	case c.all["azp"] != nil && !c.has("azp", t.verifier.audiences[0]):
		return errors.New("the token's azp names another client")
	case c.all["azp"] == nil && len(c.audience) > 1: // OpenID Connect Core, section 3.1.3.7
		return errors.New("the token has further audiences, and no azp that names this client")
	case len(p.String()) > len(userPrefix)+maxNameBytes:
		return fmt.Errorf("the token's %s claim has more than %d bytes", nameClaim, maxNameBytes)
	case users.IsLocal(p):
		return fmt.Errorf("the token's %s claim names a local user; rename one of them", nameClaim)
	case !slices.Contains(consoleClaims, nameClaim) && slices.Contains(t.superUsers, p.String()): // It may be a certificate's name.
		return fmt.Errorf("the token's %s claim, which users may be able to edit, names a super user; list a group in super.users", nameClaim)
	case len(t.allowedGroups) > 0 && !slices.ContainsFunc(t.allowedGroups, p.Groups().Has):
		return fmt.Errorf("%w (groups in the token: %d)", ClientError("you are in none of the groups of "+oidcPrefix+"allowed.groups"),
			len(p.Groups().Names()))
	}
	return nil
}

// IsLocal reports whether a name is the anonymous user's, the wildcard, or that of a user with a SCRAM or PLAIN password.
func (s *Service) IsLocal(p acl.Principal) bool {
	name := strings.TrimPrefix(p.String(), userPrefix)
	if p.String() == Anonymous.String() || name == "*" {
		return true
	}
	s = s.current()
	return s != nil && (len(s.image().ScramCredentials(name)) > 0 || slices.ContainsFunc(s.plain, func(users plainUsers) bool {
		_, listed := users[name]
		return listed
	}))
}
