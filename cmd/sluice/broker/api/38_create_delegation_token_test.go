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

func TestRow64WithoutAuthorizerOrLogin(t *testing.T) {
	c := newRig(t, rigOptions{}).dial()
	acls := &kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}
	wantCode(t, "DescribeACLs", ask[*kmsg.DescribeACLsResponse](c, acls, 3).ErrorCode, kerr.SecurityDisabled)
	for name, code := range map[string]int16{
		"create":   c.createToken("", "").ErrorCode,
		"renew":    ask[*kmsg.RenewDelegationTokenResponse](c, &kmsg.RenewDelegationTokenRequest{}, 2).ErrorCode,
		"expire":   ask[*kmsg.ExpireDelegationTokenResponse](c, &kmsg.ExpireDelegationTokenRequest{}, 2).ErrorCode,
		"describe": ask[*kmsg.DescribeDelegationTokenResponse](c, &kmsg.DescribeDelegationTokenRequest{}, 3).ErrorCode,
	} {
		wantCode(t, name, code, kerr.DelegationTokenRequestNotAllowed)
	}
}
