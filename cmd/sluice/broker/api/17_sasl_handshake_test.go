package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestReauthenticationIsRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSASLRig(t, map[string]string{"connections.max.reauth.ms": "5000"}).dial().logInAs("alice").logInAs("alice")
		wantCode(t, "handshake within a second", c.selectPlain(), kerr.IllegalSaslState)
		time.Sleep(minReauthInterval)
		c.logInAs("alice")
	})
}
