package api

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

func listOffsetsRule(r *Request, req *kmsg.ListOffsetsRequest) kmsg.Response {
	check := func(t kmsg.ListOffsetsRequestTopic) error {
		if err := r.check(acl.Describe, acl.Topic(t.Topic)); err != nil {
			return err
		}
		return r.checkViewOffsets(t.Topic)
	}
	return withhold(r, &req.Topics, check, func(resp *kmsg.ListOffsetsResponse, t kmsg.ListOffsetsRequestTopic, err error) {
		rt := appendNew(&resp.Topics)
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := appendNew(&rt.Partitions)
			rp.Partition, rp.ErrorCode = p.Partition, kafkaproto.Code(err)
		}
	})
}

// metadataRule filters the response. The handler calls mayAutoCreate before it creates a topic.
func metadataRule(r *Request, req *kmsg.MetadataRequest) kmsg.Response {
	if malformedTopics(r, req) {
		return nil // the handler's error only echoes the request
	}
	if r.observing {
		for _, t := range req.Topics {
			_ = r.checkTopic(acl.Describe, unnull(t.Topic), t.TopicID, t.TopicID != [16]byte{}) // It only feeds the client history.
		}
		return nil
	}

	all := len(req.Topics) == 0
	byID := slices.ContainsFunc(req.Topics, func(t kmsg.MetadataRequestTopic) bool { return t.TopicID != [16]byte{} })
	uncreatable := make(map[string]bool)
	for _, name := range r.broker.missingTopics(r, req) {
		uncreatable[name] = !r.permits(acl.Create, acl.Cluster()) && !r.permits(acl.Create, acl.Topic(name))
	}
	amend(r, func(resp *kmsg.MetadataResponse) {
		r.restrict(&resp.AuthorizedOperations, acl.Cluster())
		if all {
			resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool { return r.hides(*t.Topic) })
		}
		for i := range resp.Topics {
			t := &resp.Topics[i]
			denied := kmsg.MetadataResponseTopic{ErrorCode: kerr.TopicAuthorizationFailed.Code, AuthorizedOperations: notAsked}
			switch {
			case t.Topic == nil: // an unknown id
			case all || r.allow(acl.Describe, acl.Topic(*t.Topic)) && !uncreatable[*t.Topic]:
				r.restrict(&t.AuthorizedOperations, acl.Topic(*t.Topic))
			case byID:
				denied.TopicID = t.TopicID
				*t = denied
			default:
				denied.Topic = t.Topic
				*t = denied
			}
		}
	})
	return nil
}

func (r *Request) mayAutoCreate(topic string) bool {
	return !r.hides(topic) && r.checkCreate(topic) == nil
}

// describeTopicPartitionsRule reports the denied topics. The handler skips them, so that no cursor names one.
func describeTopicPartitionsRule(r *Request, req *kmsg.DescribeTopicPartitionsRequest) kmsg.Response {
	amend(r, func(resp *kmsg.DescribeTopicPartitionsResponse) {
		// The error for an invalid cursor lists topics too.
		resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.DescribeTopicPartitionsResponseTopic) bool { return r.hides(*t.Topic) })
		for i, t := range resp.Topics {
			r.restrict(&resp.Topics[i].AuthorizedOperations, acl.Topic(*t.Topic))
		}
		for _, t := range withoutRepeats(req.Topics, func(t *kmsg.DescribeTopicPartitionsRequestTopic) string { return t.Topic }) {
			if (req.Cursor == nil || t.Topic >= req.Cursor.Topic) && !r.allow(acl.Describe, acl.Topic(t.Topic)) {
				rt := appendNew(&resp.Topics)
				rt.Topic, rt.ErrorCode = &t.Topic, kerr.TopicAuthorizationFailed.Code
			}
		}
	})
	return nil
}

func createTopicsRule(r *Request, req *kmsg.CreateTopicsRequest) kmsg.Response {
	amend(r, func(resp *kmsg.CreateTopicsResponse) {
		for i := range resp.Topics {
			if t := &resp.Topics[i]; t.ErrorCode == 0 && !r.permits(acl.DescribeConfigs, acl.Topic(t.Topic)) {
				t.ConfigErrorCode, t.NumPartitions, t.ReplicationFactor = kerr.TopicAuthorizationFailed.Code, -1, -1
				t.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
			}
		}
	})
	named := r.namedAuthors().check()
	check := func(t kmsg.CreateTopicsRequestTopic) error {
		err := cmp.Or(named, r.checkCreate(t.Topic))
		for i := 0; err == nil && i < len(t.Configs); i++ {
			err = r.checkSetting(acl.Topic(t.Topic), t.Configs[i].Name, t.Configs[i].Value)
		}
		return err
	}
	return withhold(r, &req.Topics, check, func(resp *kmsg.CreateTopicsResponse, t kmsg.CreateTopicsRequestTopic, err error) {
		resp.Topics = append(resp.Topics, r.broker.createdTopic(meta.CreatedTopic{Name: t.Topic, Err: err}))
	})
}

func deleteTopicsRule(r *Request, req *kmsg.DeleteTopicsRequest) kmsg.Response {
	if r.permits(acl.Delete, acl.Cluster()) {
		r.noteDeletions(req)
		return nil
	}
	img := r.broker.Controller.Image()
	checkName := func(name string) error {
		if err := r.check(acl.Describe, acl.Topic(name)); err != nil {
			return err
		}
		err := r.check(acl.Delete, acl.Topic(name))
		if err != nil && img.Topic(name) == nil {
			return kerr.UnknownTopicOrPartition
		}
		return err
	}
	report := func(resp *kmsg.DeleteTopicsResponse, t kmsg.DeleteTopicsRequestTopic, err error) {
		rt := appendNew(&resp.Topics)
		rt.Topic, rt.TopicID, rt.ErrorCode, rt.ErrorMessage = t.Topic, t.TopicID, kafkaproto.Code(err), kafkaproto.Message(err)
		if known := img.TopicByID(t.TopicID); known != nil && !r.hides(known.Name) {
			rt.Topic = &known.Name
		}
	}
	if r.Version < 6 {
		return withhold(r, &req.TopicNames, checkName, func(resp *kmsg.DeleteTopicsResponse, name string, err error) {
			report(resp, kmsg.DeleteTopicsRequestTopic{Topic: &name}, err)
		})
	}
	return withhold(r, &req.Topics, func(t kmsg.DeleteTopicsRequestTopic) error {
		if t.TopicID == [16]byte{} {
			return checkName(unnull(t.Topic))
		}
		return r.checkTopic(acl.Delete, "", t.TopicID, true)
	}, report)
}

func deleteRecordsRule(r *Request, req *kmsg.DeleteRecordsRequest) kmsg.Response {
	check := func(t kmsg.DeleteRecordsRequestTopic) error { return r.check(acl.Delete, acl.Topic(t.Topic)) }
	return withhold(r, &req.Topics, check, func(resp *kmsg.DeleteRecordsResponse, t kmsg.DeleteRecordsRequestTopic, err error) {
		rt := appendNew(&resp.Topics)
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := appendNew(&rt.Partitions)
			rp.Partition, rp.LowWatermark, rp.ErrorCode = p.Partition, -1, kafkaproto.Code(err)
		}
	})
}

func offsetForLeaderEpochRule(r *Request, req *kmsg.OffsetForLeaderEpochRequest) kmsg.Response {
	if r.permits(acl.ClusterAction, acl.Cluster()) {
		for _, t := range req.Topics {
			r.noteInstead(acl.ClusterAction, acl.Describe, acl.Topic(t.Topic))
		}
		return nil
	}
	type topic = kmsg.OffsetForLeaderEpochRequestTopic
	check := func(t topic) error { return r.check(acl.Describe, acl.Topic(t.Topic)) }
	return withhold(r, &req.Topics, check, func(resp *kmsg.OffsetForLeaderEpochResponse, t topic, err error) {
		rt := appendNew(&resp.Topics)
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := appendNew(&rt.Partitions)
			rp.Partition, rp.ErrorCode = p.Partition, kafkaproto.Code(err)
		}
	})
}

func createPartitionsRule(r *Request, req *kmsg.CreatePartitionsRequest) kmsg.Response {
	check := func(t kmsg.CreatePartitionsRequestTopic) error { return r.check(acl.Alter, acl.Topic(t.Topic)) }
	return withhold(r, &req.Topics, check, func(resp *kmsg.CreatePartitionsResponse, t kmsg.CreatePartitionsRequestTopic, err error) {
		rt := appendNew(&resp.Topics)
		rt.Topic, rt.ErrorCode, rt.ErrorMessage = t.Topic, kafkaproto.Code(err), kafkaproto.Message(err)
	})
}

func describeProducersRule(r *Request, req *kmsg.DescribeProducersRequest) kmsg.Response {
	check := func(t kmsg.DescribeProducersRequestTopic) error { return r.check(acl.Read, acl.Topic(t.Topic)) }
	return withhold(r, &req.Topics, check, func(resp *kmsg.DescribeProducersResponse, t kmsg.DescribeProducersRequestTopic, err error) {
		rt := appendNew(&resp.Topics)
		rt.Topic = t.Topic
		for _, n := range t.Partitions {
			rp := appendNew(&rt.Partitions)
			rp.Partition, rp.ErrorCode = n, kafkaproto.Code(err)
		}
	})
}
