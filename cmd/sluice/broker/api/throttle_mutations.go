package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto"
)

// mutations charges the partitions that one request creates or deletes (KIP-599). It charges before the controller
// runs, so that concurrent requests see each other, and refunds the topics that the controller rejects.
type mutations struct {
	r       *Request
	image   *meta.Image
	strict  bool           // the client understands THROTTLING_QUOTA_EXCEEDED
	charged map[string]int // partitions by topic
}

// admitMutations removes the topics that exceed controller_mutation_rate from a request. If none is left, it responds
// and returns false.
func (r *Request) admitMutations() bool {
	if r.metering == nil || !r.metering.Has(quota.Mutations) {
		return true
	}
	from := func(strictVersion int16) mutations {
		return mutations{r, r.broker.Controller.Image(), r.Version >= strictVersion, map[string]int{}}
	}
	var resp kmsg.Response
	switch req := r.Body.(type) {
	case *kmsg.CreateTopicsRequest:
		resp = from(6).createTopics(req)
	case *kmsg.CreatePartitionsRequest:
		resp = from(3).createPartitions(req)
	case *kmsg.DeleteTopicsRequest:
		resp = from(5).deleteTopics(req)
	}
	if resp != nil {
		r.Respond(resp)
	}
	return resp == nil
}

func (m mutations) charge(topic string, partitions int) error {
	account := m.r.metering
	if partitions <= 0 {
		return nil
	}
	if !m.strict {
		account.kind = quota.Mutations
		account.Charge(quota.Mutations, float64(partitions))
	} else if _, ok := account.TryCharge(quota.Mutations, float64(partitions), 0); !ok {
		account.kind = quota.Mutations
		return kafkaproto.Faultf(kerr.ThrottlingQuotaExceeded, "The controller_mutation_rate quota is exceeded.")
	}
	m.charged[topic] += partitions
	return nil
}

func (m mutations) settle(topic string, code int16) {
	if code != 0 && code != kerr.ThrottlingQuotaExceeded.Code {
		m.r.metering.Charge(quota.Mutations, -float64(m.charged[topic]))
		delete(m.charged, topic)
	}
}

func (m mutations) createTopics(req *kmsg.CreateTopicsRequest) kmsg.Response {
	amend(m.r, func(resp *kmsg.CreateTopicsResponse) {
		for _, t := range resp.Topics {
			m.settle(t.Topic, t.ErrorCode)
		}
	})
	return withhold(m.r, &req.Topics, func(t kmsg.CreateTopicsRequestTopic) error {
		switch {
		case req.ValidateOnly || m.image.Topic(t.Topic) != nil:
			return nil
		case len(t.ReplicaAssignment) > 0:
			return m.charge(t.Topic, len(t.ReplicaAssignment))
		case t.NumPartitions == -1:
			return m.charge(t.Topic, int(m.r.broker.Config.Broker().NumPartitions))
		}
		return m.charge(t.Topic, int(t.NumPartitions))
	}, func(resp *kmsg.CreateTopicsResponse, t kmsg.CreateTopicsRequestTopic, err error) {
		resp.Topics = append(resp.Topics, m.r.broker.createdTopic(meta.CreatedTopic{Name: t.Topic, Err: err}))
	})
}

func (m mutations) createPartitions(req *kmsg.CreatePartitionsRequest) kmsg.Response {
	amend(m.r, func(resp *kmsg.CreatePartitionsResponse) {
		for _, t := range resp.Topics {
			m.settle(t.Topic, t.ErrorCode)
		}
	})
	return withhold(m.r, &req.Topics, func(t kmsg.CreatePartitionsRequestTopic) error {
		if topic := m.image.Topic(t.Topic); topic != nil && !req.ValidateOnly {
			return m.charge(t.Topic, int(t.Count)-len(topic.Partitions))
		}
		return nil
	}, func(resp *kmsg.CreatePartitionsResponse, t kmsg.CreatePartitionsRequestTopic, err error) {
		row := appendNew(&resp.Topics)
		row.Topic, row.ErrorCode, row.ErrorMessage = t.Topic, kafkaproto.Code(err), kafkaproto.Message(err)
	})
}

func (m mutations) deleteTopics(req *kmsg.DeleteTopicsRequest) kmsg.Response {
	type topic = kmsg.DeleteTopicsRequestTopic
	find := func(name *string, id kafkaproto.TopicID) *meta.Topic {
		if name != nil {
			return m.image.Topic(*name)
		}
		return m.image.TopicByID(id)
	}
	amend(m.r, func(resp *kmsg.DeleteTopicsResponse) {
		for _, t := range resp.Topics {
			if found := find(t.Topic, t.TopicID); found != nil {
				m.settle(found.Name, t.ErrorCode)
			}
		}
	})
	charge := func(t topic) error {
		if found := find(t.Topic, t.TopicID); found != nil {
			return m.charge(found.Name, len(found.Partitions))
		}
		return nil
	}
	report := func(resp *kmsg.DeleteTopicsResponse, t topic, err error) {
		row := appendNew(&resp.Topics)
		row.Topic, row.TopicID, row.ErrorCode, row.ErrorMessage = t.Topic, t.TopicID, kafkaproto.Code(err), kafkaproto.Message(err)
	}
	if req.Version >= 6 {
		return withhold(m.r, &req.Topics, charge, report)
	}
	return withhold(m.r, &req.TopicNames, func(name string) error { return charge(topic{Topic: &name}) },
		func(resp *kmsg.DeleteTopicsResponse, name string, err error) { report(resp, topic{Topic: &name}, err) })
}

// chargeAutoCreation charges the topics that a Metadata request has created, and throttles its response.
func (r *Request) chargeAutoCreation(result meta.Result) {
	created, _ := result.(meta.CreateTopicsResult)
	for _, t := range created.Topics {
		if t.Err == nil && r.metering != nil {
			r.metering.kind = quota.Mutations
			r.metering.Charge(quota.Mutations, float64(t.Partitions))
		}
	}
}
