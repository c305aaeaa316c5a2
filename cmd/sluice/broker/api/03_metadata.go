package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// What is allowed when no authorizer is configured, as bits (row 41).
const (
	topicOperations   = 0x0df8
	clusterOperations = 0x1fa0
	notAsked          = -1 << 31
)

// metadata answers key 3, versions 0 to 13: brokers, topics and where their leaders are.
//
// v0 takes an empty list for "all", v1 and later null; v4 brings allow_auto_topic_creation, v8 to
// v10 the cluster's authorized operations, v10 topic ids in answers, v12 topics asked by id, v13 an
// error of its own (KIP-1102). An unknown topic is created first and then answered (ruling 26; Kafka's
// first answer is an error). ACL: Describe Topic, and Create for auto-creation.
func (b *Broker) metadata(r *Request) {
	req := r.Body.(*kmsg.MetadataRequest)
	if malformedTopics(r, req) {
		b.metadataRefused(r, req)
		return
	}
	missing := slices.DeleteFunc(b.missingTopics(r, req), func(name string) bool { return name == meta.SchemasTopic || !r.mayAutoCreate(name) })
	if len(missing) == 0 {
		r.blocked += b.newMetadataOp(r, req, nil).decideInSlot()
		return
	}
	cmd := meta.CreateTopics{}
	for _, name := range missing {
		cmd.Topics = append(cmd.Topics, b.autoCreated(name))
	}
	cmd.User, cmd.UserLimit = r.topicUser()
	b.Controller.SubmitFor(r.memoryOwner(), cmd, func(res meta.Result, err error) {
		r.auditAutoCreation(res)
		r.chargeAutoCreation(res)
		failed := make(map[string]error)
		if err != nil {
			b.Log.Error("failed to auto-create topics; the client receives UNKNOWN_TOPIC_OR_PARTITION and may retry",
				"topics", missing, "error", err)
			for _, name := range missing {
				failed[name] = kerr.UnknownTopicOrPartition
			}
		} else {
			for _, t := range res.(meta.CreateTopicsResult).Topics {
				if t.Err != nil && kafkaproto.Code(t.Err) != kerr.TopicAlreadyExists.Code {
					failed[t.Name] = t.Err
					b.noteUserLimit(cmd.User, t.Err)
				}
			}
		}
		b.afterOpening(missing, func() { b.newMetadataOp(r, req, failed).decide() }) // The controller's goroutine must not wait.
	})
}

// missingTopics lists the named topics to be created: only when the broker and the request allow
// it (row 39).
func (b *Broker) missingTopics(r *Request, req *kmsg.MetadataRequest) []string {
	if !b.Config.Broker().AutoCreateTopics || r.Version >= 4 && !req.AllowAutoTopicCreation {
		return nil
	}
	img := b.Controller.Image()
	var missing []string
	for _, t := range req.Topics {
		if t.Topic == nil || *t.Topic == "" || t.TopicID != [16]byte{} || img.Topic(*t.Topic) != nil {
			continue
		}
		if meta.IsInternal(*t.Topic) {
			continue // made by their coordinators
		}
		missing = append(missing, *t.Topic)
	}
	return missing
}

// metadataAnswer returns a response without partitions. It adds the source of each of its topics to list, at the same index.
func (b *Broker) metadataAnswer(
	r *Request, req *kmsg.MetadataRequest, failed map[string]error, list *leaderList,
) *kmsg.MetadataResponse {
	img := b.Controller.Image()
	resp := kmsg.NewPtrMetadataResponse()
	resp.ThrottleMillis = 0
	nodes := b.nodes(r.Conn)
	r.noteLoopback(nodes)
	for _, n := range nodes {
		mb := kmsg.NewMetadataResponseBroker()
		mb.NodeID, mb.Host, mb.Port, mb.Rack = n.id, n.host, n.port, n.rack
		resp.Brokers = append(resp.Brokers, mb)
	}
	cluster := b.ClusterID
	resp.ClusterID = &cluster
	resp.ControllerID = b.controller(nodes)
	resp.AuthorizedOperations = notAsked
	if r.Version >= 8 && r.Version <= 10 && req.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = clusterOperations
	}
	if asksForAllTopics(req) {
		resp.Topics = metadataTopics.get(img.TopicCount())
		for t := range img.Topics() {
			if !img.Seeding(t) {
				resp.Topics = append(resp.Topics, metadataTopic(t, req.IncludeTopicAuthorizedOperations))
				list.add(img.Source(t))
			}
		}
		return resp
	}
	byID := false
	for i := range req.Topics {
		byID = byID || req.Topics[i].TopicID != [16]byte{}
	}
	type asked struct {
		id   kafkaproto.TopicID
		name string
	}
	req.Topics = withoutRepeats(req.Topics, func(t *kmsg.MetadataRequestTopic) asked {
		if byID {
			return asked{id: t.TopicID}
		}
		return asked{name: unnull(t.Topic)}
	})
	for i := range req.Topics {
		t := &req.Topics[i]
		switch {
		case byID && t.TopicID != [16]byte{}:
			resp.Topics = append(resp.Topics, b.metadataByID(img, req, t.TopicID, r.Version))
		case byID:
			// ids and names mixed: only the ids are answered (docs/contributing/behaviour.md, row 31)
		default:
			name := unnull(t.Topic)
			resp.Topics = append(resp.Topics, b.metadataByName(r, img, req, name, failed[name]))
		}
	}

	for i := range resp.Topics {
		if t := img.TopicByID(resp.Topics[i].TopicID); t != nil && resp.Topics[i].ErrorCode == 0 {
			list.add(img.Source(t))
		} else {
			list.add(nil)
		}
	}
	return resp
}

func asksForAllTopics(req *kmsg.MetadataRequest) bool {
	return req.Topics == nil || (req.Version == 0 && len(req.Topics) == 0)
}

// unnull takes null for the empty string.
func unnull(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func (b *Broker) metadataByID(
	img *meta.Image, req *kmsg.MetadataRequest, id kafkaproto.TopicID, version int16,
) kmsg.MetadataResponseTopic {
	if t := img.TopicByID(id); t != nil && !img.Seeding(t) && version >= 12 {
		return metadataTopic(t, req.IncludeTopicAuthorizedOperations)
	}
	mt := kmsg.NewMetadataResponseTopic()
	mt.TopicID, mt.ErrorCode = id, kerr.UnknownTopicID.Code
	mt.AuthorizedOperations = notAsked
	return mt
}

func (b *Broker) metadataByName(
	r *Request, img *meta.Image, req *kmsg.MetadataRequest, name string, failed error,
) kmsg.MetadataResponseTopic {
	if t := img.Topic(name); t != nil && !img.Seeding(t) {
		return metadataTopic(t, req.IncludeTopicAuthorizedOperations)
	}
	mt := kmsg.NewMetadataResponseTopic()
	mt.Topic, mt.AuthorizedOperations = &name, notAsked
	if req.IncludeTopicAuthorizedOperations {
		mt.AuthorizedOperations = topicOperations
	}
	mt.IsInternal = meta.IsInternal(name)
	switch {
	case failed != nil:
		mt.ErrorCode = retriedCode(kmsg.Metadata, kafkaproto.Code(failed))
	case meta.CheckTopicName(name) != nil:
		mt.ErrorCode = kerr.InvalidTopicException.Code
	default:
		mt.ErrorCode = kerr.UnknownTopicOrPartition.Code
		r.topicMissing(req, name)
	}
	return mt
}

func metadataTopic(t *meta.Topic, wantOps bool) kmsg.MetadataResponseTopic {
	mt := kmsg.NewMetadataResponseTopic()
	mt.Topic, mt.TopicID, mt.IsInternal = &t.Name, t.ID, t.Internal
	mt.AuthorizedOperations = notAsked
	if wantOps {
		mt.AuthorizedOperations = topicOperations
	}
	return mt
}

var (
	metadataTopics     slicePool[kmsg.MetadataResponseTopic]
	metadataPartitions slicePool[kmsg.MetadataResponseTopicPartition]
)

// addPartitions completes a result of metadataAnswer. all has an element for each partition of the list.
func addPartitions(resp *kmsg.MetadataResponse, list *leaderList, all []kmsg.MetadataResponseTopicPartition) (leaderless bool) {
	list.read()

	var st partitionState
	for i := range list.topics {
		t := &list.topics[i]
		partitions := all[t.first:][:len(t.partitions)]
		resp.Topics[i].Partitions = partitions

		for n := range partitions {
			list.state(&st, i, n)
			leaderless = leaderless || st.code != 0

			mp := &partitions[n]
			mp.Partition, mp.ErrorCode = int32(n), st.code
			mp.Leader, mp.LeaderEpoch = st.leader, st.epoch
			mp.Replicas, mp.ISR, mp.OfflineReplicas = st.replicas, st.isr, st.offline
		}
	}
	return leaderless
}

// malformedTopics finds what Kafka refuses as a whole: topics by id before v12, and a topic with
// neither name nor id (docs/contributing/behaviour.md, row 31).
func malformedTopics(r *Request, req *kmsg.MetadataRequest) bool {
	for i := range req.Topics {
		hasID := req.Topics[i].TopicID != [16]byte{}
		if hasID && r.Version < 12 || !hasID && req.Topics[i].Topic == nil {
			return true
		}
	}
	return false
}

// metadataRefused answers every topic with INVALID_REQUEST and names no broker.
func (b *Broker) metadataRefused(r *Request, req *kmsg.MetadataRequest) {
	resp := kmsg.NewPtrMetadataResponse()
	resp.ControllerID, resp.AuthorizedOperations = -1, notAsked
	for i := range req.Topics {
		mt := kmsg.NewMetadataResponseTopic()
		mt.Topic, mt.TopicID = req.Topics[i].Topic, req.Topics[i].TopicID
		if mt.Topic == nil && r.Version < 12 {
			mt.Topic = kmsg.StringPtr("")
		}
		mt.ErrorCode, mt.AuthorizedOperations = kerr.InvalidRequest.Code, notAsked
		resp.Topics = append(resp.Topics, mt)
	}
	r.Respond(resp)
}
