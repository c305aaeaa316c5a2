package site

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Issuer signs OAuth tokens with a key that it publishes in a file.
type Issuer struct {
	t      testing.TB
	signer jose.Signer
	keys   string
}

// NewIssuer returns an issuer with a new key.
func NewIssuer(t testing.TB) *Issuer {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	Must(t, err)
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public()}}})
	Must(t, err)
	i := &Issuer{t: t}
	i.keys = i.file(keys)
	i.signer, err = jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	Must(t, err)
	return i
}

func (i *Issuer) file(content []byte) string {
	name := filepath.Join(i.t.TempDir(), "oauth")
	Must(i.t, os.WriteFile(name, content, 0o600))
	return name
}

// Settings returns the broker settings that accept the issuer's tokens. They enable no mechanism and name no groups claim.
func (i *Issuer) Settings() []string {
	return []string{
		"sasl.oauthbearer.expected.issuer=issuer", "sasl.oauthbearer.expected.audience=sluice", "sasl.oauthbearer.jwks.endpoint.url=file://" + i.keys,
	}
}

// KeysFile returns the path of the public key set.
func (i *Issuer) KeysFile() string { return i.keys }

// Sign returns a token for a user with additional claims.
func (i *Issuer) Sign(user string, claims map[string]any) string {
	token, err := jwt.Signed(i.signer).Claims(jwt.Claims{
		Subject: user, Issuer: "issuer", Audience: jwt.Audience{"sluice"},
		IssuedAt: jwt.NewNumericDate(time.Now()), Expiry: jwt.NewNumericDate(time.Now().Add(12 * time.Hour)),
	}).Claims(claims).Serialize()
	Must(i.t, err)
	return token
}

// Token returns a token that lists a user's groups in the claim "groups".
func (i *Issuer) Token(user string, groups ...string) string {
	return i.Sign(user, map[string]any{"groups": groups})
}

// As returns the same cluster with commands that log in with a token.
func (s *Site) As(i *Issuer, user string, groups ...string) *Site {
	return s.WithToken(i, i.Token(user, groups...))
}

// WithToken is As for a token with other claims.
func (s *Site) WithToken(i *Issuer, token string) *Site {
	return s.With("--token-file", i.file([]byte(token)))
}

// With returns the same cluster with commands that log in with the given flags.
func (s *Site) With(login ...string) *Site {
	member := *s
	member.login = login
	return &member
}
