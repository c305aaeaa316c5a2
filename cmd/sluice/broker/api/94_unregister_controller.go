package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// unregisterController answers key 94, version 0: it unregisters a dedicated controller that is down. A node that is also
// a broker has one registration, which UnregisterBroker removes. ACL: Alter Cluster.
func (b *Broker) unregisterController(r *Request) {
	id := kafkaproto.NodeID(r.Body.(*kmsg.UnregisterControllerRequest).ControllerID)
	respond := func(_ meta.Result, err error) {
		resp := kmsg.NewPtrUnregisterControllerResponse()
		resp.ErrorCode, resp.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
		r.Respond(resp)
	}
	switch n := b.Controller.Image().Node(id); {
	case n == nil:
		respond(nil, kafkaproto.Faultf(kerr.ControllerIDNotRegistered, "Controller ID %d is not currently registered.", id))
	case n.IsBroker():
		respond(nil, kafkaproto.Faultf(kerr.InvalidRequest, "controller %d is broker %d: unregister the broker", id, id))
	case b.runs(id):
		respond(nil, kafkaproto.Faultf(kerr.InvalidRequest, "controller %d is running: stop it first", id))
	default:
		b.Controller.SubmitFor(r.memoryOwner(), meta.UnregisterBroker{ID: id, IfVersion: n.Version}, respond)
	}
}
