package authn

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// signingAlgorithms are asymmetric: with "none" or HMAC, anyone who can read the key set could create tokens.
var signingAlgorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

const lenientKey = "sluice.oauthbearer.lenient"

// oauthVerifier verifies the JWTs of one listener.
type oauthVerifier struct {
	keys      *keySet
	issuer    string // empty accepts any
	lenient   bool
	clock     clock.Clock
	audiences []string // empty accepts any
	nameClaim string
	trustName bool               // nobody can edit that claim
	image     func() *meta.Image // nil for the console
	groups    *GroupsClaim
	skew      time.Duration
	idTokens  bool // it verifies those of the console, and no access tokens
}

func newOAuthVerifier(settings scope, keys *keySet, c clock.Clock) (*oauthVerifier, error) {
	for _, keys := range [][2]string{
		{"sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.allow.unverified.issuer"},
		{"sasl.oauthbearer.expected.audience", "sasl.oauthbearer.allow.unverified.audience"},
	} {
		if unverified := settings.get(keys[1]) == "true"; len(settings.list(keys[0])) == 0 && !unverified {
			return nil, fmt.Errorf("set %s, or accept any value with %s=true", keys[0], keys[1])
		}
	}
	groups, err := settings.groupsClaim()
	if err != nil {
		return nil, err
	}
	return &oauthVerifier{
		groups:    groups,
		keys:      keys,
		issuer:    settings.get("sasl.oauthbearer.expected.issuer"),
		lenient:   settings.static.Get(lenientKey) == "true",
		clock:     c,
		audiences: settings.list("sasl.oauthbearer.expected.audience"),
		nameClaim: settings.get(nameClaimKey),
		trustName: trustsNames(settings.static),
		skew:      units.Duration(settings.number("sasl.oauthbearer.clock.skew.seconds"), time.Second),
	}, nil
}

func (v *oauthVerifier) verify(ctx context.Context, raw string) (Identity, error) {
	parsed, err := jose.ParseSignedCompact(raw, signingAlgorithms)
	if err != nil {
		return Identity{}, fmt.Errorf("malformed token: %w", err)
	}
	token, err := v.keys.verify(ctx, parsed)
	if err != nil {
		return Identity{}, err
	}
	identity, err := v.identify(token, v.lenient)
	if err != nil && !v.lenient {
		if _, stillInvalid := v.identify(token, true); stillInvalid == nil {
			err = fmt.Errorf("%w; %s=true accepts such a token", err, lenientKey)
		}
	}
	return identity, err
}

func (v *oauthVerifier) identify(token signed, lenient bool) (Identity, error) {
	c, err := parseClaims(token.payload, lenient)
	var name string
	now := v.clock.Now()
	switch {
	case token.unfit != nil && !lenient:
		return Identity{}, token.unfit
	case err != nil:
		return Identity{}, err
	case v.issuer != "" && c.issuer != v.issuer:
		return Identity{}, fmt.Errorf("the token's issuer is %q, expected %q", c.issuer, v.issuer)
	case len(v.audiences) > 0 && !slices.ContainsFunc(v.audiences, c.audience.Contains):
		return Identity{}, fmt.Errorf("the token's audience is %q, expected one of %q", c.audience, v.audiences)
	case !v.idTokens && !lenient && (c.has("typ", "ID") || c.has("token_use", "id")): // RFC 8725, section 3.12
		return Identity{}, errors.New("the token says that it is an ID token; send an access token")
	case c.expiry.IsZero() || c.issuedAt.IsZero():
		return Identity{}, errors.New("the token lacks an exp or iat claim")
	case !now.Before(c.expiry.Add(v.skew)):
		return Identity{}, fmt.Errorf("the token expired at %s", c.expiry.UTC().Format(time.RFC3339))
	case c.notBefore.After(now.Add(v.skew)):
		return Identity{}, errors.New("the token is not valid yet")
	case c.issuedAt.After(now.Add(v.skew)) && !lenient:
		return Identity{}, errors.New("the token's iat is in the future: check the clocks")
	case (c.expiry.Before(c.issuedAt) || c.expiry.Before(c.notBefore)) && !lenient:
		return Identity{}, errors.New("the token's exp is before its iat or nbf")
	case json.Unmarshal(c.all[v.nameClaim], &name) != nil || strings.TrimSpace(name) == "":
		return Identity{}, fmt.Errorf("the token has no user name in its %s claim", v.nameClaim)
	case v.nameClaim == "email" && !v.trustsName() && !c.hasVerifiedEmail():
		return Identity{}, ClientError("the provider has not verified your email address")
	}
	if err := editable(v.nameClaim, v.trustsName()); err != nil {
		return Identity{}, err
	}
	groups, err := v.groups.Read(c.all)
	if err != nil {
		return Identity{}, fmt.Errorf("user %.200q: %w", name, err)
	}
	identity := Identity{Principal: userPrincipal(name).WithGroups(groups), Mechanism: OAuthBearer, Expires: c.expiry}
	if !now.Before(c.expiry) {
		identity.Expires = c.expiry.Add(v.skew)
	}
	return identity, nil
}

var saslNameDecoder = strings.NewReplacer("=2C", ",", "=3D", "=")

// step verifies the client's initial response (RFC 7628, section 3.1). Extensions are ignored.
func (v *oauthVerifier) step(ctx context.Context, message []byte) Step {
	header, rest, _ := strings.Cut(string(message), ",\x01")
	authorizationID, named := strings.CutPrefix(header, "n,a=")
	var scheme, token string
	for pair := range strings.SplitSeq(rest, "\x01") {
		if value, ok := strings.CutPrefix(pair, "auth="); ok {
			scheme, token, _ = strings.Cut(value, " ")
		}
	}
	if !named && header != "n," || !strings.HasSuffix(rest, "\x01\x01") || !strings.EqualFold(scheme, "Bearer") {
		return Step{Err: errors.New("malformed OAUTHBEARER message")}
	}
	identity, err := v.verify(context.WithoutCancel(ctx), strings.TrimSpace(token))
	if err != nil {
		return Step{Err: err, Challenge: []byte(`{"status":"invalid_token"}`)}
	}
	user := strings.TrimPrefix(identity.Principal.String(), userPrefix)
	if named && saslNameDecoder.Replace(authorizationID) != user {
		return Step{User: user, Err: ClientError(fmt.Sprintf("Authentication failed: Client requested an authorization id "+
			"(%.200s) that is different from the token's principal name (%.200s)", authorizationID, user))}
	}
	return Step{User: user, Identity: &identity}
}
