package api

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// missingInternalTopics is the status code MISSING_INTERNAL_TOPICS of a streams group.
const missingInternalTopics = 3

// streamsGroupHeartbeat handles key 88, versions 0 and 1: membership and task assignment of a streams group (KIP-1071).
// It creates the missing repartition and changelog topics before it responds, and reports a failure in the status.
//
// v1 adds the status MISSING_CLIENT_TAGS. ACL: Read Group, Describe Topic, and Create for internal topics.
func (b *Broker) streamsGroupHeartbeat(r *Request) {
	req := r.Body.(*kmsg.StreamsGroupHeartbeatRequest)
	if !b.admitGroup(r, req.Group) {
		return
	}
	b.Groups.StreamsHeartbeat(r.groupClient(), req, func(resp *kmsg.StreamsGroupHeartbeatResponse, missing []kmsg.TopicInfo) {
		b.createStreamsTopics(r, missing, func(err error) {
			for i := range resp.Status {
				if s := &resp.Status[i]; err != nil && s.StatusCode == missingInternalTopics {
					s.StatusDetail += fmt.Sprintf("; creation failed: %.1000s", err)
				}
			}
			r.Respond(resp)
		})
	})
}

// createStreamsTopics creates as many of the topics as fit in one command, and reports the first failure.
// The next heartbeat creates the rest.
func (b *Broker) createStreamsTopics(r *Request, topics []kmsg.TopicInfo, done func(error)) {
	var cmd meta.CreateTopics
	var failure error
	var partitions int32
	for _, info := range topics {
		err := r.checkCreate(info.Topic)
		for i := 0; err == nil && i < len(info.Configs); i++ {
			err = r.checkSetting(acl.Topic(info.Topic), info.Configs[i].Key, &info.Configs[i].Value)
		}
		if err != nil {
			failure = cmp.Or(failure, fmt.Errorf("%s: %w", info.Topic, err))
			continue
		}
		if partitions += info.NumPartitions; partitions > meta.MaxPartitionsPerCommand && len(cmd.Topics) > 0 {
			break
		}
		topic := streamsTopic(info)
		topic.Author = r.author(feature.Level6)
		cmd.Topics = append(cmd.Topics, topic)
	}
	if len(cmd.Topics) == 0 {
		done(failure)
		return
	}
	cmd.User, cmd.UserLimit = r.topicUser()
	b.Controller.SubmitFor(r.memoryOwner(), cmd, func(res meta.Result, err error) {
		r.auditAutoCreation(res)
		created, _ := res.(meta.CreateTopicsResult)
		for _, t := range created.Topics {
			b.noteUserLimit(cmd.User, t.Err)
			if t.Err != nil && !errors.Is(t.Err, kerr.TopicAlreadyExists) {
				failure = cmp.Or(failure, fmt.Errorf("%s: %w", t.Name, t.Err))
			}
		}
		done(cmp.Or(err, failure))
	})
}

func streamsTopic(info kmsg.TopicInfo) meta.NewTopic {
	topic := meta.NewTopic{Name: info.Topic, Partitions: info.NumPartitions, Replication: cmp.Or(info.ReplicationFactor, -1)}
	for _, c := range info.Configs {
		topic.Config = append(topic.Config, meta.ConfigValue{Name: c.Key, Value: &c.Value})
	}
	return topic
}
