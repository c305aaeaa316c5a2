package api

import "github.com/twmb/franz-go/pkg/kmsg"

// shareGroupHeartbeat handles key 76, version 1 (KIP-932).
func (b *Broker) shareGroupHeartbeat(r *Request) {
	if !b.admitGroup(r, r.Body.(*kmsg.ShareGroupHeartbeatRequest).GroupID) {
		return
	}
	b.Groups.ShareHeartbeat(r.groupClient(), r.Body.(*kmsg.ShareGroupHeartbeatRequest),
		func(resp *kmsg.ShareGroupHeartbeatResponse) { r.Respond(resp) })
}
