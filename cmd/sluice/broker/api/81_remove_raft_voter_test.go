package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestRemoveRaftVoter: the only voter stays; who votes not cannot be removed.
func TestRemoveRaftVoter(t *testing.T) {
	r := newRig(t, rigOptions{})
	c := r.dial()
	other := "another"
	for _, x := range []struct {
		cluster   *string
		id        int32
		directory [16]byte
		want      *kerr.Error
	}{
		{nil, 7, r.directory(), kerr.VoterNotFound},
		{nil, 7, [16]byte{1}, kerr.VoterNotFound},
		{nil, 8, [16]byte{1}, kerr.VoterNotFound},
		{nil, 7, [16]byte{}, kerr.InvalidRequest},
		{&other, 7, r.directory(), kerr.InconsistentClusterID},
	} {
		req := kmsg.NewPtrRemoveRaftVoterRequest()
		req.ClusterID, req.VoterID, req.VoterDirectoryID = x.cluster, x.id, x.directory
		wantCode(t, "remove", ask[*kmsg.RemoveRaftVoterResponse](c, req, 0).ErrorCode, x.want)
	}
}
