package api

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *client) upsertUsers(names ...string) []kmsg.AlterUserSCRAMCredentialsResponseResult {
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	for _, name := range names {
		req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: name, Mechanism: 1, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: make([]byte, 32),
		})
	}
	return ask[*kmsg.AlterUserSCRAMCredentialsResponse](c, req, 0).Results
}

func TestInvalidUserNamesFailIndividually(t *testing.T) {
	r := newRig(t, rigOptions{})
	results := r.dial().upsertUsers("a\nb", "\xff", strings.Repeat("x", 1025), "valid")
	for _, result := range results[:3] {
		wantCode(t, "invalid name", result.ErrorCode, kerr.UnacceptableCredential)
	}
	// The rig overwrites recycled frames, so this also checks that the salt was copied.
	if stored := r.broker.Controller.Image().ScramCredentials("valid"); len(stored) != 1 || string(stored[0].Salt) != "salt" {
		t.Errorf("got %+v", stored)
	}
}
