package api

import (
	"context"

	"github.com/sluicelog/sluice/kafkaproto"
	records "github.com/sluicelog/sluice/kafkaproto/ask"
)

// findRecords answers key 15000, version 0, which is ours: records by their key, by a header, by id or offset
// (docs/lookup.md). Any broker takes it. It works off the connection's reader. ACL: Read Topic.
func (b *Broker) findRecords(r *Request) {
	b.spawn(func() {
		req := r.Body.(*records.Request)
		started := b.Clock.Steady()
		answer, err := b.findAs(context.Background(), r.actor(), req.Query, millis(req.TimeoutMillis))
		if r.metering != nil {
			r.chargeTime(started)
		}
		r.Respond(&records.Response{ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err), Answer: answer})
	})
}
