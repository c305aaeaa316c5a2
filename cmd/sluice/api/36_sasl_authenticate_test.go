package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestSessionLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSASLRig(t, map[string]string{"connections.max.reauth.ms": "5000"}).dial().logInAs("alice")
		time.Sleep(time.Minute) // an idle client can re-authenticate after its session has expired
		c.logInAs("alice")
		time.Sleep(4999 * time.Millisecond)
		ask[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{}, 1)
		time.Sleep(time.Millisecond)
		c.send(&kmsg.MetadataRequest{})
		c.wantClosed("a request in an expired session")
	})
}
