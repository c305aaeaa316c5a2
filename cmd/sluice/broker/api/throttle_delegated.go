package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto"
	records "github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// maxDelegatedWait bounds the wait of an HTTP caller's Kafka request for its byte quota.
const maxDelegatedWait = 2 * time.Second

// chargeBytes charges a request before it is handled, and returns the delay for its connection. Muting does not slow an
// HTTP caller, who has a new connection for each request. Such a request therefore waits until its principal has no debt,
// or is rejected: then ok is false and the response has been sent.
func (r *Request) chargeBytes(kind quota.Kind, size int) (delay time.Duration, ok bool) {
	m := r.metering
	if _, m.delegated = r.Conn.NetConn().(delegatedConn); !m.delegated {
		return m.Charge(kind, float64(size)), true
	}
	for waited := time.Duration(0); ; waited += delay {
		if delay, ok = m.TryCharge(kind, float64(size), 0); ok {
			return delay, true
		}
		if waited += time.Millisecond; waited+delay > maxDelegatedWait { // The millisecond bounds the rounds.
			break
		}
		m.Throttled(kind, delay)
		m.delayed += delay
		task.Pause(r.broker.Clock, delay, r.Conn.Done())
	}
	r.metering = nil // A muted connection would outlive its HTTP request.
	// THROTTLING_QUOTA_EXCEEDED would be retried until the HTTP request times out with an unknown outcome.
	r.rejectOverQuota(kafkaproto.Faultf(kerr.PolicyViolation, "%s exceeds its %s"+calls.QuotaExceeded+"%s, or raise the quota",
		r.Principal(), kind, delay.Truncate(time.Second)+time.Second))
	return 0, false
}

func (r *Request) rejectOverQuota(err error) {
	code, message := kafkaproto.Code(err), kafkaproto.Message(err)
	req, isProduce := r.Body.(*kmsg.ProduceRequest)
	if !isProduce {
		r.Respond(&records.Response{ErrorCode: code, ErrorMessage: message})
		return
	}
	resp := kmsg.NewPtrProduceResponse()
	for _, t := range req.Topics {
		topic := kmsg.ProduceResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			rejected := kmsg.NewProduceResponseTopicPartition()
			rejected.Partition, rejected.BaseOffset, rejected.ErrorCode, rejected.ErrorMessage = p.Partition, -1, code, message
			topic.Partitions = append(topic.Partitions, rejected)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	r.Respond(resp)
	r.Recycle()
}
