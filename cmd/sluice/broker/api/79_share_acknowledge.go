package api

import "github.com/twmb/franz-go/pkg/kmsg"

// shareAcknowledge handles key 79, versions 1 and 2. It responds once the acknowledgements are durable.
func (b *Broker) shareAcknowledge(r *Request) {
	req := r.Body.(*kmsg.ShareAcknowledgeRequest)
	b.Shares.Acknowledge(req, r.shareCheck(req.GroupID), func(resp *kmsg.ShareAcknowledgeResponse) {
		r.respondInTurn(responseFunc(func() { b.respondToShareAcknowledge(r, resp) }))
	})
}

func (b *Broker) respondToShareAcknowledge(r *Request, resp *kmsg.ShareAcknowledgeResponse) {
	leaders := shareLeaders{b: b, client: r.referralClient()}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = leaders.hint(t.TopicID, p.Partition, p.ErrorCode)
		}
	}
	for _, n := range leaders.endpoints(r) {
		resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint(n))
	}
	r.Respond(resp)
}
