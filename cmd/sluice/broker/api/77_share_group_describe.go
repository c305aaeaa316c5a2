package api

import "github.com/twmb/franz-go/pkg/kmsg"

// shareGroupDescribe handles key 77, version 1.
func (b *Broker) shareGroupDescribe(r *Request) {
	req := r.Body.(*kmsg.ShareGroupDescribeRequest)
	req.GroupIDs = withoutRepeats(req.GroupIDs, func(id *string) string { return *id })
	b.Groups.ShareDescribe(req, func(resp *kmsg.ShareGroupDescribeResponse) {
		for i := range resp.Groups {
			if g := &resp.Groups[i]; req.IncludeAuthorizedOperations && g.ErrorCode == 0 {
				g.AuthorizedOperations = groupOperations
			}
		}
		r.Respond(resp)
	})
}
