package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// deleteGroups answers key 42, versions 0 to 3: it removes groups without members, with their
// offsets. v3 brings a message beside the error. ACL: Delete Group.
func (b *Broker) deleteGroups(r *Request) {
	req := r.Body.(*kmsg.DeleteGroupsRequest)
	refused := withhold(r, &req.Groups, b.checkReserved, func(resp *kmsg.DeleteGroupsResponse, id string, err error) {
		g := appendNew(&resp.Groups)
		g.Group, g.ErrorCode, g.ErrorMessage = id, kafkaproto.Code(err), kafkaproto.Message(err)
	})
	if refused != nil {
		r.Respond(refused)
		return
	}
	b.Groups.Delete(req, func(resp *kmsg.DeleteGroupsResponse) {
		r.Respond(resp)
	})
}
