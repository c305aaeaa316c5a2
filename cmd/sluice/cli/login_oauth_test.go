package cli

import (
	"crypto/ed25519"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
)

func TestLoginWithClientCredentials(t *testing.T) {
	t.Parallel()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	// The provider turns the requested scope into the audience.
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		id, secret, _ := r.BasicAuth()
		token, err := jwt.Signed(signer).Claims(jwt.Claims{
			Subject: id, Audience: []string{r.FormValue("scope")},
			IssuedAt: jwt.NewNumericDate(time.Now()), Expiry: jwt.NewNumericDate(time.Now().Add(time.Hour)),
		}).Serialize()
		switch {
		case r.Method == http.MethodGet:
			_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public()}}})
		case err != nil || secret != "secret" || r.FormValue("grant_type") != "client_credentials":
			http.Error(w, `{"error":"invalid_client"}`, http.StatusUnauthorized)
		default:
			_ = json.NewEncoder(w).Encode(map[string]string{"access_token": token})
		}
	}))
	defer provider.Close()
	f := startWithSASL(t, t.TempDir(), "sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url="+provider.URL,
		"sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.allow.unverified.issuer=true")
	list := func(lines ...string) string {
		return "user list --command-config " + secretFile(t, append(lines, "security.protocol=SASL_PLAINTEXT",
			"sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url="+provider.URL)...)
	}
	jaas := "sasl.jaas.config=" + authn.OAuthModule + " required clientId=app "
	f.expectExit(0, "admin", "", list(jaas+"clientSecret=secret scope=kafka;"))
	for _, prefix := range []string{"sasl.oauthbearer.client.", "sasl.oauthbearer.client.credentials.client."} {
		f.expectExit(0, "admin", "", list(prefix+"id=app", prefix+"secret=secret", "sasl.oauthbearer.scope=kafka"))
	}
	f.expectExit(exitDenied, "invalid_client", "", list(jaas+"clientSecret=wrong;"))
	f.expectExit(exitDenied, "OAUTHBEARER rejected", "", list(jaas+"clientSecret=secret scope=other;"))
	f.expectExit(exitUsage, "no OAuth token", "", list())
}
