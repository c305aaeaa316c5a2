package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestExpireDeletesOnlyItsToken(t *testing.T) {
	c := newSASLRig(t, nil).dial().logInAs("alice")
	c.createToken("", "")
	req := &kmsg.ExpireDelegationTokenRequest{HMAC: c.createToken("", "").HMAC, ExpiryPeriodMillis: -1}
	for _, want := range []*kerr.Error{nil, kerr.DelegationTokenNotFound} {
		wantCode(t, "expire", ask[*kmsg.ExpireDelegationTokenResponse](c, req, 2).ErrorCode, want)
	}
	if n := c.visibleTokens(); n != 1 {
		t.Errorf("%d tokens are left, want 1", n)
	}
}
