package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestUnregisterController: there is no controller beside the brokers.
func TestUnregisterController(t *testing.T) {
	c := newRig(t, rigOptions{}).dial()
	for id, want := range map[int32]*kerr.Error{7: kerr.InvalidRequest, 8: kerr.ControllerIDNotRegistered} {
		req := kmsg.NewPtrUnregisterControllerRequest()
		req.ControllerID = id
		wantCode(t, "unregister", ask[*kmsg.UnregisterControllerResponse](c, req, 0).ErrorCode, want)
	}
}
