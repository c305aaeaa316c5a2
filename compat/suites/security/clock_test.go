//go:build synctests

package security

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// TestTokensOfAClockThatWasAhead issues two tokens a month ahead, and renews one of them after the correction.
func TestTokensOfAClockThatWasAhead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startSignOn(t, "delegation.token.expiry.time.ms=170000", "delegation.token.max.lifetime.ms=420000")
		broker := s.Brokers[0]
		bubble.SetClock(broker, 30*24*time.Hour)
		broker.Restart()
		bob := dialAs(t, broker.Address(), "bob")
		bob.succeed(&kmsg.CreateDelegationTokenRequest{Version: 3})
		renewed := bob.succeed(&kmsg.CreateDelegationTokenRequest{Version: 3}).(*kmsg.CreateDelegationTokenResponse)
		bubble.SetClock(broker, 0)
		for i, want := range []int{2, 2, 1, 1, 0} {
			bob = dialAs(t, broker.Address(), "bob")
			if got := bob.succeed(&kmsg.DescribeDelegationTokenRequest{Version: 3}).(*kmsg.DescribeDelegationTokenResponse); len(got.TokenDetails) != want {
				t.Fatalf("%d tokens after %d s, want %d", len(got.TokenDetails), i*138, want)
			}
			if awaitLogin(t, broker.Address(), tokenLogin(renewed).AsSha256Mechanism(), want > 0); want > 0 {
				bob.succeed(&kmsg.RenewDelegationTokenRequest{Version: 2, HMAC: renewed.HMAC})
				time.Sleep(138 * time.Second)
			}
		}
	})
}
