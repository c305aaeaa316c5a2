package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// createTopics answers key 19, versions 0 to 7: makes topics, all of them durable and open when
// the answer goes out, so that the next request can use them.
//
// v4 takes -1 for the broker's defaults, v5 returns the topic's settings, v7 its id. ACL: Create
// Cluster, or Create on the topic.
func (b *Broker) createTopics(r *Request) {
	req := r.Body.(*kmsg.CreateTopicsRequest)
	if resp := r.withholdUnfitViews(req); resp != nil {
		r.Respond(resp)
		return
	}
	cmd := meta.CreateTopics{ValidateOnly: req.ValidateOnly, IgnoreLimits: b.leavesLimitsToTrial(req.ValidateOnly, &req.UnknownTags)}
	cmd.User, cmd.UserLimit = r.topicUser()
	named := r.namedAuthors()
	for i := range req.Topics {
		cmd.Topics = append(cmd.Topics, newTopic(&req.Topics[i]))
		cmd.Topics[i].Author = named.of(feature.Level6, req.Topics[i].Topic, authors.View, authors.AckedRetention)
	}
	b.Controller.SubmitFor(r.memoryOwner(), cmd, func(res meta.Result, err error) {
		resp := kmsg.NewPtrCreateTopicsResponse()
		if err != nil {
			for i := range req.Topics {
				rt := kmsg.NewCreateTopicsResponseTopic()
				rt.Topic = req.Topics[i].Topic
				rt.ErrorCode, rt.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
				resp.Topics = append(resp.Topics, rt)
			}
			r.Respond(resp)
			return
		}
		var names []string
		for _, t := range res.(meta.CreateTopicsResult).Topics {
			b.noteUserLimit(cmd.User, t.Err)
			resp.Topics = append(resp.Topics, b.createdTopic(t))
			names = append(names, t.Name)
		}
		r.respondWhenOpen(names, resp)
	})
}

// respondWhenOpen also holds the response for a topic that exists already, because that client uses it next too.
func (r *Request) respondWhenOpen(topics []string, resp kmsg.Response) {
	r.broker.afterOpening(topics, func() { r.Respond(resp) })
}

func (b *Broker) afterOpening(topics []string, done func()) {
	if b.Peers == nil {
		done()
		return
	}
	b.Peers.WhenOpen(topics, done)
}

func newTopic(t *kmsg.CreateTopicsRequestTopic) meta.NewTopic {
	n := meta.NewTopic{Name: t.Topic, Partitions: t.NumPartitions, Replication: t.ReplicationFactor}
	for _, a := range t.ReplicaAssignment {
		n.Assignment = append(n.Assignment, meta.Assignment{
			Partition: a.Partition, Replicas: nodeIDs(a.Replicas),
		})
	}
	for _, c := range t.Configs {
		n.Config = append(n.Config, meta.ConfigValue{Name: c.Name, Value: c.Value})
	}
	return n
}

func nodeIDs(ids []int32) []kafkaproto.NodeID {
	nodes := make([]kafkaproto.NodeID, len(ids))
	for i, id := range ids {
		nodes[i] = kafkaproto.NodeID(id)
	}
	return nodes
}

func (b *Broker) createdTopic(t meta.CreatedTopic) kmsg.CreateTopicsResponseTopic {
	rt := kmsg.NewCreateTopicsResponseTopic()
	rt.Topic, rt.TopicID = t.Name, t.ID
	if t.Err != nil {
		rt.ErrorCode, rt.ErrorMessage = kafkaproto.Code(t.Err), kafkaproto.Message(t.Err)
		rt.NumPartitions, rt.ReplicationFactor = -1, -1
		rt.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
		return rt
	}
	rt.NumPartitions, rt.ReplicationFactor = t.Partitions, t.Replication
	for _, e := range b.topicConfigEntries(t.Config) {
		c := kmsg.NewCreateTopicsResponseTopicConfig()
		c.Name, c.Value, c.ReadOnly = e.Name, e.Value, e.ReadOnly
		c.Source, c.IsSensitive = int8(e.Source), e.Sensitive
		rt.Configs = append(rt.Configs, c)
	}
	return rt
}
