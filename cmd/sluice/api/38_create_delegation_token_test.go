package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestCreateTokenForAnotherOwner(t *testing.T) {
	r := newSASLRig(t, nil)
	alice, admin := r.dial().logInAs("alice"), r.dial().logInAs("admin")
	wantCode(t, "own token", alice.createToken("User", "alice").ErrorCode, nil)
	wantCode(t, "without CreateTokens", alice.createToken("User", "admin").ErrorCode, kerr.DelegationTokenAuthorizationFailed)
	wantCode(t, "as a superuser", admin.createToken("User", "bob").ErrorCode, nil)
	wantCode(t, "for a group", admin.createToken("Group", "admin").ErrorCode, kerr.InvalidPrincipalType)
}

func TestCreateTokenWithoutSecretKey(t *testing.T) {
	c := newSASLRig(t, map[string]string{"delegation.token.secret.key": ""}).dial().logInAs("alice")
	wantCode(t, "create", c.createToken("", "").ErrorCode, kerr.DelegationTokenAuthDisabled)
}

func TestCreateTokenWithTooManyRenewers(t *testing.T) {
	c := newSASLRig(t, nil).dial().logInAs("alice")
	req := &kmsg.CreateDelegationTokenRequest{Renewers: make([]kmsg.CreateDelegationTokenRequestRenewer, maxRenewers+1)}
	wantCode(t, "create", ask[*kmsg.CreateDelegationTokenResponse](c, req, 3).ErrorCode, kerr.InvalidRequest)
}
