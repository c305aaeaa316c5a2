package api

import "github.com/twmb/franz-go/pkg/kmsg"

// consumerGroupDescribe handles key 69, versions 0 and 1. Version 1 adds the protocol of each member.
func (b *Broker) consumerGroupDescribe(r *Request) {
	req := r.Body.(*kmsg.ConsumerGroupDescribeRequest)
	req.Groups = withoutRepeats(req.Groups, func(id *string) string { return *id })
	b.Groups.ConsumerDescribe(req, func(resp *kmsg.ConsumerGroupDescribeResponse) {
		for i := range resp.Groups {
			if g := &resp.Groups[i]; req.IncludeAuthorizedOperations && g.ErrorCode == 0 {
				g.AuthorizedOperations = groupOperations
			}
		}
		r.Respond(resp)
	})
}
