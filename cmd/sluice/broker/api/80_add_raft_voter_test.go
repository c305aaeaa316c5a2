package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// directory is the data directory of the broker under test, as requests name it.
func (r *rig) directory() [16]byte {
	r.t.Helper()
	id, err := kafkaproto.ParseTopicID(r.broker.Controller.Identity().Directory)
	if err != nil {
		r.t.Fatal(err)
	}
	return id
}

// TestAddRaftVoter: what one broker can be asked for, and its answers; several are in controller/quorum.
func TestAddRaftVoter(t *testing.T) {
	r := newRig(t, rigOptions{})
	c := r.dial()
	eachVersion(t, kmsg.AddRaftVoter, func(t *testing.T, v int16) {
		for i, x := range []struct {
			cluster   string
			id        int32
			directory [16]byte
			listeners int
			want      *kerr.Error
		}{
			{r.broker.ClusterID, 7, r.directory(), 1, kerr.DuplicateVoter},
			{r.broker.ClusterID, 8, [16]byte{1}, 1, kerr.RequestTimedOut},
			{r.broker.ClusterID, 8, [16]byte{1}, 0, kerr.InvalidRequest},
			{r.broker.ClusterID, 8, [16]byte{}, 1, kerr.InvalidRequest},
			{r.broker.ClusterID, -1, [16]byte{1}, 1, kerr.InvalidRequest},
			{"another", 8, [16]byte{1}, 1, kerr.InconsistentClusterID},
		} {
			req := kmsg.NewPtrAddRaftVoterRequest()
			req.ClusterID, req.TimeoutMillis, req.VoterID, req.VoterDirectoryID = &x.cluster, 1000, x.id, x.directory
			req.Listeners = make([]kmsg.AddRaftVoterRequestListener, x.listeners)
			resp := ask[*kmsg.AddRaftVoterResponse](c, req, v)
			wantCode(t, "add", resp.ErrorCode, x.want)
			if resp.ErrorMessage == nil {
				t.Errorf("case %d: no sentence", i)
			}
		}
	})
}
