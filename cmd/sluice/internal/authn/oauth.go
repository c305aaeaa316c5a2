package authn

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// signingAlgorithms are asymmetric: with "none" or HMAC, anyone who can read the key set could create tokens.
var signingAlgorithms = []string{
	oidc.RS256, oidc.RS384, oidc.RS512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.ES256, oidc.ES384, oidc.ES512, oidc.EdDSA,
}

// oauthVerifier verifies the JWTs of one listener. The library checks the signature and the issuer. The audience
// and the times are checked here, because it knows one audience only and has a fixed clock skew.
type oauthVerifier struct {
	jwt       *oidc.IDTokenVerifier
	clock     clock.Clock
	audiences []string // empty accepts any
	nameClaim string
	skew      time.Duration
}

func newOAuthVerifier(settings scope, keys oidc.KeySet, c clock.Clock) (*oauthVerifier, error) {
	for _, keys := range [][2]string{
		{"sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.allow.unverified.issuer"},
		{"sasl.oauthbearer.expected.audience", "sasl.oauthbearer.allow.unverified.audience"},
	} {
		if unverified := settings.get(keys[1]) == "true"; len(settings.list(keys[0])) == 0 && !unverified {
			return nil, fmt.Errorf("set %s, or accept any value with %s=true", keys[0], keys[1])
		}
	}
	issuer := settings.get("sasl.oauthbearer.expected.issuer")
	return &oauthVerifier{
		jwt: oidc.NewVerifier(issuer, keys, &oidc.Config{
			SupportedSigningAlgs: signingAlgorithms, SkipIssuerCheck: issuer == "", SkipClientIDCheck: true, SkipExpiryCheck: true,
		}),
		clock:     c,
		audiences: settings.list("sasl.oauthbearer.expected.audience"),
		nameClaim: settings.get("sasl.oauthbearer.sub.claim.name"),
		skew:      time.Duration(settings.number("sasl.oauthbearer.clock.skew.seconds")) * time.Second,
	}, nil
}

func (v *oauthVerifier) verify(ctx context.Context, raw string) (Identity, error) {
	token, err := v.jwt.Verify(ctx, raw)
	if err != nil {
		return Identity{}, err
	}
	var claims map[string]json.RawMessage
	if err := token.Claims(&claims); err != nil {
		return Identity{}, err
	}
	var name string
	var notBefore float64
	now := v.clock.Now()
	switch {
	case len(v.audiences) > 0 && !slices.ContainsFunc(token.Audience, func(a string) bool { return slices.Contains(v.audiences, a) }):
		return Identity{}, fmt.Errorf("the token's audience is %q, expected one of %q", token.Audience, v.audiences)
	case token.Expiry.IsZero() || token.IssuedAt.IsZero():
		return Identity{}, errors.New("the token lacks an exp or iat claim")
	case !now.Before(token.Expiry.Add(v.skew)):
		return Identity{}, fmt.Errorf("the token expired at %s", token.Expiry.UTC().Format(time.RFC3339))
	case claims["nbf"] != nil && json.Unmarshal(claims["nbf"], &notBefore) != nil, notBefore > float64(now.Add(v.skew).Unix()):
		return Identity{}, errors.New("the token is not valid yet")
	case json.Unmarshal(claims[v.nameClaim], &name) != nil || strings.TrimSpace(name) == "":
		return Identity{}, fmt.Errorf("the token has no user name in its %s claim", v.nameClaim)
	}
	identity := Identity{Principal: userPrefix + name, Mechanism: OAuthBearer, Expires: token.Expiry}
	if !now.Before(token.Expiry) {
		identity.Expires = token.Expiry.Add(v.skew)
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
	identity, err := v.verify(ctx, strings.TrimSpace(token))
	if err != nil {
		return Step{Err: err, Challenge: []byte(`{"status":"invalid_token"}`)}
	}
	user := strings.TrimPrefix(identity.Principal, userPrefix)
	if named && saslNameDecoder.Replace(authorizationID) != user {
		return Step{User: user, Err: ClientError(fmt.Sprintf("Authentication failed: Client requested an authorization id "+
			"(%.200s) that is different from the token's principal name (%.200s)", authorizationID, user))}
	}
	return Step{User: user, Identity: &identity}
}
