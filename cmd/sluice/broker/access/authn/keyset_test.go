package authn

import (
	"crypto/ed25519"
	"crypto/tls"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// newKey returns a key set with a new key, and a token signed with it.
func newKey(t *testing.T) (set, token string) {
	public, private, err := ed25519.GenerateKey(nil)
	check(t, err)
	key, err := json.Marshal(jose.JSONWebKey{Key: public})
	check(t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: private}, nil)
	check(t, err)
	token, err = jwt.Signed(signer).Claims(jwt.Claims{
		Issuer: "issuer", Subject: "olga", ID: "id",
		IssuedAt: jwt.NewNumericDate(time.Now()), Expiry: jwt.NewNumericDate(time.Now().Add(24 * time.Hour)),
	}).Serialize()
	check(t, err)
	return `{"keys":[{"kty":"unknown"},` + string(key) + `]}`, token
}

func TestKeyRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		oldSet, oldToken := newKey(t)
		newSet, newToken := newKey(t)
		file := writeFile(t, "down")
		s := newService(t, oauthSettings("file://"+file)...)
		for _, step := range []struct {
			name, published string
			wait            time.Duration
			token           string
			want            bool
		}{
			{"the provider is down at start", "down", 0, oldToken, false},
			{"the provider recovers", oldSet, time.Second, oldToken, true},
			{"a new key works immediately", newSet, 0, newToken, true},
			{"the replaced key stops working", newSet, 0, oldToken, false},
			{"cached keys outlast an outage", "{}", 2 * time.Hour, newToken, true},
			{"the outage ends", newSet, time.Minute, newToken, true},
			{"a withdrawn key ages out", `{"keys":[]}`, time.Hour, newToken, false},
		} {
			check(t, os.WriteFile(file, []byte(step.published), 0o600))
			time.Sleep(step.wait)
			if _, err := s.VerifyBearer(t.Context(), step.token); (err == nil) != step.want {
				t.Errorf("%s: got %v", step.name, err)
			}
		}
	})
}

func TestKeySetOverHTTPS(t *testing.T) {
	t.Parallel()
	set, token := newKey(t)
	var requests atomic.Int64
	provider := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if r.URL.Path == "/large" {
			_, _ = w.Write([]byte(strings.Repeat(" ", maxKeySetBytes)))
		}
		_, _ = w.Write([]byte(set))
	}))
	ca := testcert.NewCA(t)
	provider.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Issue(t, "provider").TLS}}
	provider.StartTLS()
	defer provider.Close()
	trust := "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=" + OAuthModule + ` required ssl.truststore.location="` + ca.File + `";`

	start := time.Now()
	s := newService(t, oauthSettings(provider.URL, trust, "sasl.oauthbearer.sub.claim.name=jti")...)
	if identity, err := s.VerifyBearer(t.Context(), token); identity.Principal.String() != "User:id" {
		t.Fatalf("got %+v, %v", identity, err)
	}
	_, forged := newKey(t)
	var logins sync.WaitGroup
	for range 50 {
		logins.Go(func() {
			if _, err := s.VerifyBearer(t.Context(), forged); err == nil {
				t.Error("a forged token was accepted")
			}
		})
	}
	logins.Wait()
	if limit := 1 + int64(time.Since(start)/minReloadInterval); requests.Load() > limit {
		t.Errorf("the provider got %d requests, want at most %d", requests.Load(), limit)
	}
	for name, settings := range map[string][]string{
		"untrusted": oauthSettings(provider.URL), "oversized": oauthSettings(provider.URL+"/large", trust),
	} {
		if _, err := newService(t, settings...).VerifyBearer(t.Context(), token); err == nil {
			t.Errorf("an %s key set was used", name)
		}
	}
}
