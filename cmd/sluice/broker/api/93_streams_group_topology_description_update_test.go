package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTopologyDescriptionIsNeitherRequestedNorStored(t *testing.T) {
	c := newStreamsRig(t).dial()
	if resp := c.joinStreams("g", "a"); resp.ErrorCode != 0 || resp.TopologyDescriptionRequired {
		t.Errorf("heartbeat: %+v", resp)
	}
	req := &kmsg.StreamsGroupTopologyDescriptionUpdateRequest{Group: "g", MemberID: "a"}
	wantCode(t, "update", ask[*kmsg.StreamsGroupTopologyDescriptionUpdateResponse](c, req, 0).ErrorCode, kerr.UnsupportedVersion)
}
