package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// describeCluster answers key 60, versions 0 to 2: the brokers and the cluster's id.
//
// v1 brings the endpoint type (1 brokers, 2 controllers; a broker's listener serves brokers only),
// v2 fenced brokers: those that are registered and away. ACL: Describe Cluster.
func (b *Broker) describeCluster(r *Request) {
	req := r.Body.(*kmsg.DescribeClusterRequest)
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.ClusterAuthorizedOperations = notAsked
	resp.ControllerID = -1
	if r.Version >= 1 {
		var err error
		switch req.EndpointType {
		case 1:
		case 2:
			err = kafkaproto.Faultf(kerr.MismatchedEndpointType,
				"the request was sent to an endpoint of the wrong type: this is a broker endpoint")
		default:
			err = kafkaproto.Faultf(kerr.UnsupportedEndpointType,
				"endpoint type %d is not known", req.EndpointType)
		}
		if err != nil {
			resp.ErrorCode, resp.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
			r.Respond(resp)
			return
		}
	}
	nodes := b.registered(r.Conn)
	resp.ClusterID, resp.ControllerID = b.ClusterID, b.controller(nodes)
	b.tagRegistry(&req.UnknownTags, &resp.UnknownTags, r.Conn)
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = clusterOperations
	}
	for _, n := range nodes {
		if !n.listed && !req.IncludeFencedBrokers {
			continue
		}
		cb := kmsg.NewDescribeClusterResponseBroker()
		cb.NodeID, cb.Host, cb.Port, cb.Rack, cb.IsFenced = n.id, n.host, n.port, n.rack, n.fenced && req.IncludeFencedBrokers
		resp.Brokers = append(resp.Brokers, cb)
	}
	r.Respond(resp)
}
