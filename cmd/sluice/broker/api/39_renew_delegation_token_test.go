package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRenewalEndsAtMaxLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSASLRig(t, map[string]string{
			"delegation.token.expiry.time.ms": "1500", "delegation.token.max.lifetime.ms": "2800",
		}).dial().logInAs("alice")
		token := c.createToken("", "")
		renew := func() *kmsg.RenewDelegationTokenResponse {
			time.Sleep(time.Second)
			return ask[*kmsg.RenewDelegationTokenResponse](c, &kmsg.RenewDelegationTokenRequest{HMAC: token.HMAC}, 2)
		}
		for _, want := range []int64{2500, 2800} {
			if got := renew().ExpiryTimestamp - token.IssueTimestamp; got != want {
				t.Errorf("the token expires after %d ms, want %d", got, want)
			}
		}
		wantCode(t, "renew", renew().ErrorCode, kerr.DelegationTokenExpired)
		if c.visibleTokens() != 0 {
			t.Error("an expired token is listed")
		}
	})
}
