package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
)

// addRaftVoter answers key 80, versions 0 and 1: has a broker vote on the metadata (KIP-853). How many vote
// follows from the number of brokers, so that it takes the place of one that nobody asked for
// (controller/quorum/voters.go). Where the voter listens is known from its registration.
//
// v1 lets the answer come before the voter votes. ACL: Alter Cluster.
func (b *Broker) addRaftVoter(r *Request) {
	req := r.Body.(*kmsg.AddRaftVoterRequest)
	v, err := b.voter(req.ClusterID, req.VoterID, req.VoterDirectoryID, "Add")
	if err == nil && len(req.Listeners) == 0 {
		err = kafkaproto.Faultf(kerr.InvalidRequest, "Add voter request didn't include the endpoint for the default listener %s",
			controllerListener)
	}
	within := min(millis(req.TimeoutMillis), voterTimeout)
	if r.Version >= 1 && !req.AckWhenCommitted {
		within = 0
	}
	b.spawn(func() { // others have to agree
		if err == nil {
			err = b.Controller.AddVoter(v, within)
		}
		resp := kmsg.NewPtrAddRaftVoterResponse()
		resp.ErrorCode, resp.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
		r.Respond(resp)
	})
}

// voterTimeout bounds how long a change of the voters is waited for.
// It need not follow the distance, because it holds 200 round trips of 150 ms.
const voterTimeout = 30 * time.Second

// voter checks what names a voter.
func (b *Broker) voter(cluster *string, id int32, directory [16]byte, what string) (quorum.Voter, error) {
	switch {
	case cluster != nil && *cluster != b.ClusterID:
		return quorum.Voter{}, kafkaproto.Faultf(kerr.InconsistentClusterID, "The given id %q doesn't match the cluster id %q",
			*cluster, b.ClusterID)
	case id < 0 || directory == [16]byte{}:
		return quorum.Voter{}, kafkaproto.Faultf(kerr.InvalidRequest, "%s voter request didn't include a valid voter", what)
	}
	return quorum.Voter{Node: kafkaproto.NodeID(id), Directory: kafkaproto.TopicID(directory).String()}, nil
}
