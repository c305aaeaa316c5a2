package api

import "github.com/twmb/franz-go/pkg/kmsg"

// deleteShareGroupOffsets handles key 92, version 0: it deletes the state that an empty share group has for topics.
func (b *Broker) deleteShareGroupOffsets(r *Request) {
	req := r.Body.(*kmsg.DeleteShareGroupOffsetsRequest)
	req.Topics = withoutRepeats(req.Topics, func(t *kmsg.DeleteShareGroupOffsetsRequestTopic) string { return t.Topic })
	b.Shares.DeleteOffsets(req, func(resp *kmsg.DeleteShareGroupOffsetsResponse) { r.Respond(resp) })
}
