package api

import (
	"github.com/twmb/franz-go/pkg/kerr"

	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/acl"
)

const (
	droppedReason = "the producer uses acks=0, so it did not learn of this error; " +
		"the broker closed the connection, so later batches may be lost too"
	droppedRemedy = "set acks=all (RequiredAcks: kafka.RequireAll in kafka-go), so that the producer retries or reports the error"
)

// listDropped records each batch of a request with acks=0 that was not appended. That includes the errors of a normal
// failover, because the producer does not retry. It gives only the error's code, since a message can quote a record.
func (op *produceOp) listDropped() {
	for _, t := range op.resp.Topics {
		resource := acl.Topic(t.Topic)
		if op.r.Version >= 13 { // The request has only the topic's id.
			resource = acl.Resource{}
			if known, err := op.b.topic("", t.TopicID, true); err == nil {
				resource = acl.Topic(known.Name)
			}
		}

		subject := op.r.subject(samples.BatchDropped, "", resource)
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 && p.ErrorCode != kerr.RequestTimedOut.Code { // The latter may still be appended.
				subject.Code = kerr.TypedErrorForCode(p.ErrorCode).Message
				op.b.decide(subject, droppedReason, droppedRemedy)
			}
		}
	}
}
