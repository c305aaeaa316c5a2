package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// unregisterBroker answers key 64, version 0: forgets a broker that will not come back. Replicas that
// stand on it stay in their partitions, as in Kafka. One that runs is refused: Kafka's goes on as one
// that nobody knows, and cannot even be stopped. With calls.IfEmpty, so is one that has replicas. ACL: Alter Cluster.
func (b *Broker) unregisterBroker(r *Request) {
	req := r.Body.(*kmsg.UnregisterBrokerRequest)
	id, ifEmpty := kafkaproto.NodeID(req.BrokerID), calls.IfEmpty.Has(&req.UnknownTags)
	answer := func(_ meta.Result, err error) {
		resp := kmsg.NewPtrUnregisterBrokerResponse()
		resp.ErrorCode, resp.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
		if ifEmpty {
			calls.IfEmpty.Put(&resp.UnknownTags, calls.Empty{})
		}
		r.Respond(resp)
	}
	if b.runs(id) {
		answer(nil, kafkaproto.Faultf(kerr.InvalidRequest, "broker %d is running: stop it first", id))
		return
	}
	b.Controller.SubmitFor(r.memoryOwner(), meta.UnregisterBroker{ID: id, IfEmpty: ifEmpty}, answer)
}
