package authn

import (
	"crypto/subtle"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
)

func TestScramNonces(t *testing.T) {
	for mechanism, variant := range scramkey.Variants {
		s := newService(t, "sasl.enabled.mechanisms="+variant.Name, "sluice.bootstrap.scram="+variant.Name+"=[name=admin,password=a]")
		stored := s.credential(mechanism, "admin")
		salted, err := scramkey.SaltPassword(stored, "a")
		check(t, err)
		start := func(user string) (Exchange, string) {
			exchange := s.Listener("SASL_PLAINTEXT").Mechanisms[0].Start()
			return exchange, string(exchange(t.Context(), []byte("n,,n="+user+",r=abc")).Challenge)
		}

		// In the forms of the sent and the signed nonce, C is the client's part and S the server's.
		accepts := func(user string, salted []byte, sent, signed string) bool {
			exchange, challenge := start(user)
			serverPart, _, _ := strings.Cut(strings.TrimPrefix(challenge, "r=abc"), ",")
			expand := strings.NewReplacer("C", "abc", "S", serverPart).Replace
			transcript := "n=" + user + ",r=abc," + challenge + ",c=biws,r=" + expand(signed)
			proof := sign(variant.Hash, salted, "Client Key")
			subtle.XORBytes(proof, proof, sign(variant.Hash, stored.StoredKey, transcript))

			final := []byte("c=biws,r=" + expand(sent) + ",p=" + base64.StdEncoding.EncodeToString(proof))
			if replay, _ := start(user); replay(t.Context(), final).Err == nil {
				t.Errorf("%s: a replay of the nonce %s is accepted", variant.Name, sent)
			}
			step := exchange(t.Context(), final)
			verifier := "v=" + base64.StdEncoding.EncodeToString(sign(variant.Hash, stored.ServerKey, transcript))
			if (string(step.Challenge) == verifier) != (step.Identity != nil) {
				t.Errorf("%s: the nonce %s got %+v", variant.Name, sent, step)
			}
			return step.Identity != nil
		}

		forms := []string{""}
		for i := 0; len(forms[i]) < 4; i++ {
			forms = append(forms, forms[i]+"C", forms[i]+"S", forms[i]+"x")
		}
		for _, form := range forms {
			if got := accepts("admin", salted, form, form); got != (form == "CS" || form == "CCS") {
				t.Errorf("%s: the nonce %s is accepted: %t", variant.Name, form, got)
			}
		}
		if accepts("admin", salted, "CCS", "CS") || accepts("admin", salted[1:], "CCS", "CCS") || accepts("nobody", salted, "CCS", "CCS") {
			t.Errorf("%s: the repeated nonce is accepted with a wrong proof", variant.Name)
		}
	}
}
