package console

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

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestTokenLoginInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		site.Must(t, err)
		keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public()}}})
		site.Must(t, err)
		file := filepath.Join(t.TempDir(), "jwks.json")
		site.Must(t, os.WriteFile(file, keys, 0o600))
		signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
		site.Must(t, err)
		token := func(validFor time.Duration) string {
			text, err := jwt.Signed(signer).Claims(jwt.Claims{
				Subject: "operator", Issuer: "issuer", Audience: jwt.Audience{"sluice"},
				IssuedAt: jwt.NewNumericDate(time.Now().Add(-2 * time.Hour)), Expiry: jwt.NewNumericDate(time.Now().Add(validFor)),
			}).Serialize()
			site.Must(t, err)
			return text
		}
		address := cluster.FreeAddress(t)
		cluster.Start(t, cluster.Options{ReadyWithin: site.Patience, Overrides: []string{
			"sluice.http.listeners=" + address, "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms=OAUTHBEARER",
			"sasl.oauthbearer.expected.issuer=issuer", "sasl.oauthbearer.expected.audience=sluice", "sasl.oauthbearer.jwks.endpoint.url=file://" + file,
		}})
		s := newVisitor(t, "http://"+address)
		form := s.await("/topics", "OAuth token").follow("OAuth token")
		form.submit("token="+token(-time.Hour)).want(403, "not valid")
		form.submit("token="+token(time.Hour)).want(200, "User:operator", "No topics yet")

		proxied := newVisitor(t, s.base)
		proxied.header.Set("Authorization", "Bearer "+token(time.Hour))
		proxied.get("/topics").want(200, "User:operator")
	})
}
