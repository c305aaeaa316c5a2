package api

import "github.com/twmb/franz-go/pkg/kmsg"

// topologyDescriptionNotStored is the topology description status NOT_STORED.
const topologyDescriptionNotStored = 1

// streamsGroupDescribe handles key 89, versions 0 and 1: the topology, members and tasks of streams groups.
//
// v1 adds the assignor's name and the topology description (KIP-1331). ACL: Describe Group, Describe Topic.
func (b *Broker) streamsGroupDescribe(r *Request) {
	req := r.Body.(*kmsg.StreamsGroupDescribeRequest)
	req.Groups = withoutRepeats(req.Groups, func(id *string) string { return *id })
	b.Groups.DescribeStreams(req, func(resp *kmsg.StreamsGroupDescribeResponse) {
		for i := range resp.Groups {
			g := &resp.Groups[i]
			if g.ErrorCode == 0 && req.IncludeTopologyDescription {
				g.TopologyDescriptionStatus = topologyDescriptionNotStored
			}
			if g.ErrorCode == 0 && req.IncludeAuthorizedOperations {
				g.AuthorizedOperations = groupOperations
			}
		}
		r.Respond(resp)
	})
}
