package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// removeRaftVoter answers key 81, version 0: has another broker vote on the metadata instead of this one
// (KIP-853), when there is one; see addRaftVoter. ACL: Alter Cluster.
func (b *Broker) removeRaftVoter(r *Request) {
	req := r.Body.(*kmsg.RemoveRaftVoterRequest)
	v, err := b.voter(req.ClusterID, req.VoterID, req.VoterDirectoryID, "Remove")
	b.spawn(func() { // others have to agree
		if err == nil {
			err = b.Controller.RemoveVoter(v, voterTimeout)
		}
		resp := kmsg.NewPtrRemoveRaftVoterResponse()
		resp.ErrorCode, resp.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
		r.Respond(resp)
	})
}
