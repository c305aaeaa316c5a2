package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/acked"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
)

// alterShareGroupOffsets handles key 91, version 0: it sets start offsets of a share group that has no members, and
// creates the group if necessary.
func (b *Broker) alterShareGroupOffsets(r *Request) {
	req := r.Body.(*kmsg.AlterShareGroupOffsetsRequest)
	req.Topics = withoutRepeats(req.Topics, func(t *kmsg.AlterShareGroupOffsetsRequestTopic) string { return t.Topic })
	var topics []string
	for i := range req.Topics {
		t := &req.Topics[i]
		topics = append(topics, t.Topic)
		t.Partitions = withoutRepeats(t.Partitions, func(p *kmsg.AlterShareGroupOffsetsRequestTopicPartition) int32 { return p.Partition })
	}
	var denySkip func(string) error
	if b.Authorizer != nil {
		denySkip = func(topic string) error { return r.checkSkip(topic) }
	}
	b.Groups.ChargeShareGroup(r.limitedUser(), req.GroupID, topics, func(err error) {
		if err != nil {
			r.Respond(r.rejection(err))
			return
		}
		b.Shares.AlterOffsets(req, denySkip, func(resp *kmsg.AlterShareGroupOffsetsResponse) {
			host.Find[*acked.Retention](b.Features).Rewound(req, resp, func() { r.Respond(resp) })
		})
	})
}
