package api

import "github.com/twmb/franz-go/pkg/kmsg"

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
	b.Shares.DescribeOffsets(req, func(resp *kmsg.DescribeShareGroupOffsetsResponse) { r.Respond(resp) })
}
