package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/share"
)

// describeShareGroupOffsets handles key 90, versions 0 and 1. Version 1 adds the lag (KIP-1226).
func (b *Broker) describeShareGroupOffsets(r *Request) {
	req := r.Body.(*kmsg.DescribeShareGroupOffsetsRequest)
	req.Groups = withoutRepeats(req.Groups, func(g *kmsg.DescribeShareGroupOffsetsRequestGroup) string { return g.GroupID })
	for i := range req.Groups {
		g := &req.Groups[i]
		g.Topics = withoutRepeats(g.Topics, func(t *kmsg.DescribeShareGroupOffsetsRequestGroupTopic) string { return t.Topic })
		for j := range g.Topics {
			g.Topics[j].Partitions = withoutRepeats(g.Topics[j].Partitions, func(n *int32) int32 { return *n })
		}
	}
	var tags kmsg.Tags
	if calls.StuckQueues.Has(&req.UnknownTags) {
		calls.StuckQueues.Put(&tags, r.visibleStuck(b.Shares.Stuck()))
	}
	b.Shares.DescribeOffsets(req, func(resp *kmsg.DescribeShareGroupOffsetsResponse) {
		resp.UnknownTags = tags
		r.Respond(resp)
	})
}

// visibleStuck omits the groups and topics that the client may not describe.
func (r *Request) visibleStuck(all []share.Stuck) (visible []calls.Stuck) {
	for _, s := range all {
		if r.permits(acl.Describe, acl.Group(s.Group)) && !r.hides(s.Topic) {
			visible = append(visible, r.redactStuck(s))
		}
	}
	return visible
}

// redactStuck omits details that reveal settings to a client that may not read them.
func (r *Request) redactStuck(s share.Stuck) calls.Stuck {
	if s.Cause == share.DeadLettersFail &&
		(!r.permits(acl.DescribeConfigs, acl.Group(s.Group)) || !r.permits(acl.DescribeConfigs, acl.Topic(s.DeadLetterTopic)) ||
			r.hides(s.DeadLetterTopic)) {
		s.Detail = ""
	}
	return calls.StuckOf(s)
}
