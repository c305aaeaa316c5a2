package authn

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/sluicelog/sluice/controller/meta"
)

func TestTokensAreCheckedAsInKafka(t *testing.T) {
	t.Parallel()
	strong, err := rsa.GenerateKey(rand.Reader, 2048)
	check(t, err)
	weak, err := rsa.GenerateKey(rand.Reader, 1024)
	check(t, err)
	now := time.Now().Unix()
	times := strings.NewReplacer("PAST", fmt.Sprint(now-3600), "SOON", fmt.Sprint(now+3600), "LATER", fmt.Sprint(now+7200))
	const (
		names = `"iss":"issuer","aud":"kafka",`
		valid = names + `"iat":PAST,"exp":LATER`
	)
	const accepted, onlyLenient, rejected = "accepted", "only lenient", "rejected"
	for _, c := range []struct {
		claims, keyFields, want string
		key                     *rsa.PrivateKey
	}{
		{valid, `"use":"sig","alg":"RS256","key_ops":["verify"],"kid":"1"`, accepted, strong},
		{valid + `,"ISS":"other","Exp":"never"`, `"kid":"1"`, accepted, strong},
		{`"iss":"other","ISS":"issuer","aud":"kafka","iat":PAST,"exp":LATER`, `"kid":"1"`, rejected, strong},
		{`"iss":"issuer","aud":"other","Aud":"kafka","iat":PAST,"exp":LATER`, `"kid":"1"`, rejected, strong},
		{names + `"iat":PAST,"exp":PAST,"EXP":LATER`, `"kid":"1"`, rejected, strong},
		{valid + `,"nbf":SOON`, `"kid":"1"`, rejected, strong},
		{`"iss":"other",` + valid, `"kid":"1"`, onlyLenient, strong},
		{names + `"iat":PAST,"EXP":LATER`, `"kid":"1"`, onlyLenient, strong},
		{names + `"iat":SOON,"exp":LATER`, `"kid":"1"`, onlyLenient, strong},
		{names + `"iat":PAST,"exp":"LATER"`, `"kid":"1"`, onlyLenient, strong},
		{valid, `"kid":"1"`, onlyLenient, weak},
		{valid, `"kid":"1","key_ops":["encrypt"]`, onlyLenient, strong},
		{valid, `"kid":"1","alg":"PS256"`, accepted, strong},
		{valid, `"kid":"1","alg":"PS256",PUBLIC,{"kid":"1","alg":"RS512"`, onlyLenient, strong},
		{valid + `,"nbf":-1`, `"kid":"1"`, accepted, strong},
		{valid + `,"typ":"Bearer","nonce":"n"`, `"kid":"1"`, accepted, strong},
		{valid + `,"typ":"ID"`, `"kid":"1"`, onlyLenient, strong},
		{valid + `,"token_use":"id"`, `"kid":"1"`, onlyLenient, strong},
		{valid, `"kid":"2"`, onlyLenient, strong},
	} {
		public, err := json.Marshal(jose.JSONWebKey{Key: &c.key.PublicKey})
		check(t, err)
		url := "file://" + writeFile(t, strings.ReplaceAll(`{"keys":[{`+c.keyFields+`,PUBLIC]}`, "PUBLIC", string(public[1:])))
		signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: jose.JSONWebKey{Key: c.key, KeyID: "1"}}, nil)
		check(t, err)
		signature, err := signer.Sign([]byte(`{"sub":"olga",` + times.Replace(c.claims) + `}`))
		check(t, err)
		token, err := signature.CompactSerialize()
		check(t, err)
		settings := oauthSettings(url, "sasl.oauthbearer.expected.audience=kafka")
		_, strict := newService(t, settings...).VerifyBearer(t.Context(), token)
		_, lenient := newService(t, append(settings, lenientKey+"=true")...).VerifyBearer(t.Context(), token)
		if (strict == nil) != (c.want == accepted) || (lenient == nil) != (c.want != rejected) ||
			strings.Contains(fmt.Sprint(strict), lenientKey) != (c.want == onlyLenient) {
			t.Errorf("%s with the key %s: want %s, got %v, and if lenient %v", c.claims, c.keyFields, c.want, strict, lenient)
		}
	}
}

func TestDecoySaltsHaveTheFormsOfRealOnes(t *testing.T) {
	const user = "sluice.bootstrap.scram=SCRAM-SHA-256=[name=admin,password=a"
	old := base64.StdEncoding.EncodeToString([]byte("abcdefghijklmnopqrstuvw234"))
	for bootstrap, wantBase32 := range map[string]bool{user + "]": false, user + ",salt=" + old + "]": true} {
		s := newService(t, bootstrap)
		base32, lengths, alphabet := 0, map[int]bool{}, map[byte]bool{}
		for i := range 500 {
			c := s.credential(meta.ScramSHA256, fmt.Sprint("nobody", i))
			if isBase32Salt(c) {
				base32++
				continue
			}
			if n, ok := new(big.Int).SetString(string(c.Salt), 36); !ok || n.BitLen() > 130 || n.Text(36) != string(c.Salt) {
				t.Fatalf("Kafka's tools cannot generate the salt %q", c.Salt)
			}
			lengths[len(c.Salt)] = true
			for _, char := range c.Salt {
				alphabet[char] = true
			}
		}
		if (base32 > 0) != wantBase32 || !lengths[25] || !lengths[26] || len(alphabet) != 36 {
			t.Errorf("%s: %d salts in base 32; the others have the lengths %v and %d characters", bootstrap, base32, lengths, len(alphabet))
		}
	}
}
