package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// The endpoint types of DescribeCluster (KIP-919).
const (
	brokerEndpointType     int8 = 1
	controllerEndpointType int8 = 2
)

// describeCluster answers key 60, versions 0 to 2: the brokers and the cluster's id.
//
// v1 brings the endpoint type (each listener serves only its own),
// v2 fenced brokers: those that are registered and away. ACL: Describe Cluster.
func (b *Broker) describeCluster(r *Request) {
	req := r.Body.(*kmsg.DescribeClusterRequest)
	resp := kmsg.NewPtrDescribeClusterResponse()
	if b.serveCalls(r, resp, true) {
		return
	}
	resp.ClusterAuthorizedOperations = notAsked
	resp.ControllerID = -1
	own, name, list := brokerEndpointType, "broker", b.registered
	if b.controllerEndpoint.serves(r.Conn) {
		own, name, list = controllerEndpointType, "controller", b.controllers
	}
	asked := brokerEndpointType
	if r.Version >= 1 {
		asked = req.EndpointType
	}
	var err error
	switch asked {
	case own:
		err = b.checkAnonymous(r)
	case brokerEndpointType, controllerEndpointType:
		err = kafkaproto.Faultf(kerr.MismatchedEndpointType,
			"the request was sent to an endpoint of the wrong type: this is a %s endpoint", name)
	default:
		err = kafkaproto.Faultf(kerr.UnsupportedEndpointType, "endpoint type %d is not known", asked)
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
		r.Respond(resp)
		return
	}
	nodes := list(r.Conn)
	resp.EndpointType = own
	resp.ClusterID, resp.ControllerID = b.ClusterID, b.controller(nodes)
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
	b.serveCalls(r, resp, false)
}
