package api

import (
	"regexp"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// Kinds of coordinators in FindCoordinator.
const (
	groupCoordinator = 0
	txnCoordinator   = 1
	shareCoordinator = 2
)

// findCoordinatorBatch is the version from which on many keys are asked for at once (KIP-699).
const findCoordinatorBatch = 4

// findCoordinator answers key 10, versions 0 to 6: the broker that coordinates a group or a transactional
// id: the leader of its partition of the coordinators' topic, which the first caller makes.
//
// v1 brings the kind of coordinator and an error message, v4 many keys (KIP-699), v6 share groups
// (KIP-932). ACL: Describe Group or TransactionalId.
func (b *Broker) findCoordinator(r *Request) {
	req := r.Body.(*kmsg.FindCoordinatorRequest)
	switch kind := req.CoordinatorType; {
	case kind == groupCoordinator:
		b.Groups.Ready(func(err error) {
			b.answerOnceElected(r, req, group.OffsetsTopic, b.retriesFor(b.atDistance(electionWithin)), err)
		})
	case kind == shareCoordinator && r.Version >= 6:
		b.findShareCoordinators(r, req.CoordinatorKeys)
	case kind == txnCoordinator:
		b.Txns.Ready(func(err error) {
			b.answerOnceElected(r, req, coordinator.StateTopic, b.retriesFor(b.atDistance(electionWithin)), err)
		})
	default:
		b.coordinatorAnswer(r, req, kafkaproto.Faultf(kerr.InvalidRequest,
			"coordinator type %d is not supported", req.CoordinatorType))
	}
}

// answerOnceElected delays the response while a requested coordinator is being elected, as it is after the first caller
// has created its topic.
func (b *Broker) answerOnceElected(r *Request, req *kmsg.FindCoordinatorRequest, home string, retries *retries, err error) {
	if err != nil || b.Peers == nil {
		b.coordinatorAnswer(r, req, err)
		return
	}

	keys := req.CoordinatorKeys
	if r.Version < findCoordinatorBatch {
		keys = []string{req.CoordinatorKey}
	}

	t := b.Controller.Image().Topic(home)
	if b.referCoordinator(r, t, keys) {
		return
	}

	electing := func(key string) bool {
		id := coordinatorPartition(t, key)
		return !b.leads(id) && b.electing(id)
	}
	wait := t != nil && len(t.Partitions) > 0 && slices.ContainsFunc(keys, electing)
	if !wait || !retries.schedule(r, func() { b.answerOnceElected(r, req, home, retries, nil) }) {
		b.coordinatorAnswer(r, req, nil)
	}
}

func (b *Broker) coordinatorAnswer(r *Request, req *kmsg.FindCoordinatorRequest, err error) {
	c := kmsg.NewFindCoordinatorResponseCoordinator()
	c.NodeID, c.Port = -1, -1
	c.ErrorCode, c.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
	if err == nil {
		c.ErrorMessage = kmsg.StringPtr("")
		if r.Version < findCoordinatorBatch {
			c.ErrorMessage = kmsg.StringPtr("NONE") // as Kafka says it
		}
	}
	resp := kmsg.NewPtrFindCoordinatorResponse()
	if r.Version < findCoordinatorBatch {
		if err == nil {
			b.locate(r, &c, req.CoordinatorType, req.CoordinatorKey)
		}
		resp.ErrorCode, resp.ErrorMessage = c.ErrorCode, c.ErrorMessage
		resp.NodeID, resp.Host, resp.Port = c.NodeID, c.Host, c.Port
		r.Respond(resp)
		return
	}
	for _, key := range req.CoordinatorKeys {
		c.Key = key
		if err == nil {
			b.locate(r, &c, req.CoordinatorType, key)
		}
		resp.Coordinators = append(resp.Coordinators, c)
	}
	r.Respond(resp)
}

// shareKey matches the key of a share partition: group, topic id and partition.
var shareKey = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?s)^(.+):[\w-]{22}:\d{1,10}$`) })

func (b *Broker) findShareCoordinators(r *Request, keys []string) {
	respond := func(err error) {
		resp := kmsg.NewPtrFindCoordinatorResponse()
		for _, key := range keys {
			c := kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: -1, Port: -1, ErrorMessage: new("")}
			switch match := shareKey().FindStringSubmatch(key); {
			case match == nil:
				c.ErrorCode, c.ErrorMessage = kerr.InvalidRequest.Code, new("the key must have the form GROUP:TOPIC-ID:PARTITION")
			case err != nil:
				c.ErrorCode, c.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
			default:
				b.locate(r, &c, shareCoordinator, match[1])
			}
			resp.Coordinators = append(resp.Coordinators, c)
		}
		r.Respond(resp)
	}
	if slices.ContainsFunc(keys, shareKey().MatchString) {
		b.Shares.Ready(respond)
	} else {
		respond(nil)
	}
}

// locate fills in who coordinates a group or a transactional id.
func (b *Broker) locate(r *Request, c *kmsg.FindCoordinatorResponseCoordinator, kind int8, id string) {
	if b.Peers == nil {
		c.NodeID = int32(b.NodeID)
		c.Host, c.Port = b.ownAddress(r.Conn)
		return
	}
	c.NodeID, c.Host, c.Port = -1, "", -1
	home := group.OffsetsTopic
	switch kind {
	case txnCoordinator:
		home = coordinator.StateTopic
	case shareCoordinator:
		home = meta.ShareGroupState
	}
	t := b.Controller.Image().Topic(home)
	if t == nil || len(t.Partitions) == 0 {
		b.noCoordinator(r, c)
		return
	}
	lead, ok := b.knownLeader(coordinatorPartition(t, id))
	if !ok {
		b.noCoordinator(r, c)
		return
	}
	for _, at := range b.nodes(r.Conn) {
		if at.id == int32(lead.Node) {
			c.NodeID, c.Host, c.Port = at.id, at.host, at.port
			return
		}
	}
	b.noCoordinator(r, c)
}

// coordinatorPartition returns the partition of a coordinators' topic that holds a group or a transactional id.
func coordinatorPartition(t *meta.Topic, key string) kafkaproto.PartitionID {
	return kafkaproto.PartitionID{Topic: t.ID, Partition: coord.PartitionOf(key, int32(len(t.Partitions)))}
}

func (b *Broker) noCoordinator(r *Request, c *kmsg.FindCoordinatorResponseCoordinator) {
	err := kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "the coordinator is being elected")
	c.ErrorCode, c.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
}
