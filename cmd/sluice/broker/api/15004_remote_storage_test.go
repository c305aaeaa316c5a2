package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
)

// TestRemoteStorageWithoutABucket: compat/suites/tiering has the cases with one.
func TestRemoteStorageWithoutABucket(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.create("t", 1)
	c := r.dial()
	resp := ask[*remotestorage.Response](c, &remotestorage.Request{Action: remotestorage.Describe}, 0)
	if got := resp.Broker; resp.ErrorCode != 0 || got.Ownership != remotestorage.NotConfigured || len(got.Problems)+len(got.Topics) > 0 {
		t.Errorf("got %+v", resp)
	}
	for _, action := range []remotestorage.Action{remotestorage.Verify, remotestorage.VerifyPrefix, remotestorage.Claim, "other"} {
		resp := ask[*remotestorage.Response](c, &remotestorage.Request{Action: action}, 0)
		wantCode(t, string(action), resp.ErrorCode, kerr.InvalidConfig)
	}
}
