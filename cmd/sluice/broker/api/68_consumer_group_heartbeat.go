package api

import "github.com/twmb/franz-go/pkg/kmsg"

// consumerGroupHeartbeat handles key 68, versions 0 and 1 (KIP-848). Version 1 adds regex subscriptions and member IDs
// that the client generates.
func (b *Broker) consumerGroupHeartbeat(r *Request) {
	if !b.admitGroup(r, r.Body.(*kmsg.ConsumerGroupHeartbeatRequest).Group) {
		return
	}
	b.Groups.ConsumerHeartbeat(r.groupClient(), r.Body.(*kmsg.ConsumerGroupHeartbeatRequest), r.topicFilter(),
		func(resp *kmsg.ConsumerGroupHeartbeatResponse) { r.Respond(resp) })
}
