package authn

import (
	"encoding/json"
	"testing"
)

// TestEditableClaimSelectsNoSuperUser covers a super user that has a certificate, and so no password.
func TestEditableClaimSelectsNoSuperUser(t *testing.T) {
	c := claims{all: map[string]json.RawMessage{"nonce": []byte(`"n"`), "email_verified": []byte(`"true"`)}}
	for claim, admitted := range map[string]bool{"sub": true, "email": true, "preferred_username": false} {
		tokens := IDTokens{superUsers: []string{"User:CN=ops"}, verifier: oauthVerifier{nameClaim: claim}}
		if err := tokens.admit(userPrincipal("CN=ops"), c, "n", nil); (err == nil) != admitted {
			t.Errorf("%s: %v", claim, err)
		}
		if err := tokens.admit(userPrincipal("alice"), c, "n", nil); err != nil {
			t.Errorf("%s: %v", claim, err)
		}
	}
}
