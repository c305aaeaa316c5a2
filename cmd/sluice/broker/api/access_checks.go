package api

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	records "github.com/sluicelog/sluice/kafkaproto/ask"
)

// denials holds the error for each resource type and operation. The errors do not name the resource, because the
// client may know only its id.
var denials = func() (all [acl.TypeTransactionalID + 1][acl.TwoPhaseCommit + 1]error) {
	for t, code := range map[acl.ResourceType]*kerr.Error{
		acl.TypeTopic: kerr.TopicAuthorizationFailed, acl.TypeGroup: kerr.GroupAuthorizationFailed,
		acl.TypeCluster: kerr.ClusterAuthorizationFailed, acl.TypeTransactionalID: kerr.TransactionalIDAuthorizationFailed,
	} {
		for op := range all[t] {
			all[t][op] = kafkaproto.Faultf(code, "%s authorization failed: the request needs %s permission.", t, acl.Operation(op))
		}
	}
	return all
}()

// check is allow with Kafka's error for a denial on a topic, group, transactional id or the cluster.
func (r *Request) check(op acl.Operation, resource acl.Resource) error {
	if r.allow(op, resource) {
		return nil
	}
	denial := denials[resource.Type][op]
	if veto := r.veto(op, resource); veto != nil && r.broker.Authorizer.Permits(r.actor(), op, resource) {
		code, _ := errors.AsType[*kerr.Error](denial)
		return kafkaproto.Faultf(code, "%v", veto)
	}
	return denial
}

// checkTopic authorizes a topic by name or id. It fails for an unknown id, because the topic could appear before the
// handler looks it up.
func (r *Request) checkTopic(op acl.Operation, name string, id kafkaproto.TopicID, byID bool) error {
	if byID {
		t, err := r.broker.topic("", id, true)
		if err != nil {
			return err
		}
		name = t.Name
	}
	return r.check(op, acl.Topic(name))
}

// authorizedTopic looks up a topic for an operation. A denial by name does not reveal whether the topic exists.
// The client history gets a read at once. The caller adds a write with noteWrite, because its records may be rejected.
func (r *Request) authorizedTopic(op acl.Operation, name string, id kafkaproto.TopicID, byID bool) (*Topic, error) {
	if r.broker.Authorizer != nil {
		if err := r.checkTopic(op, name, id, byID); err != nil {
			return nil, err
		}
	}
	t, err := r.broker.topic(name, id, byID)
	if err == nil && op == acl.Read {
		r.noteRecords(op, t, 0)
	} else if err != nil && !byID {
		r.note(uses.Access{Operation: op, Resource: acl.Topic(name)}, 0)
	}
	if err == nil && op == acl.Read && t.views != nil {
		if err := r.checkView(op, t.ID); err != nil {
			return nil, err
		}
	}
	return t, err
}

// checkCreate authorizes the creation of a topic.
func (r *Request) checkCreate(topic string) error {
	if r.permits(acl.Create, acl.Cluster()) {
		r.noteInstead(acl.Create, acl.Create, acl.Topic(topic))
		return nil
	}
	return r.check(acl.Create, acl.Topic(topic))
}

func (r *Request) mayDescribe(resource acl.Resource) bool { return r.permits(acl.Describe, resource) }

// hides reports whether a topic must be omitted from a list.
func (r *Request) hides(topic string) bool { return !r.permits(acl.Describe, acl.Topic(topic)) }

// restrict replaces an authorized-operations field that the handler has filled in with the client's operations.
func (r *Request) restrict(operations *int32, resource acl.Resource) {
	switch {
	case *operations == notAsked:
	case resource.Type == acl.TypeCluster && !r.permits(acl.Describe, resource):
		*operations = 0
	default:
		*operations = r.broker.Authorizer.Operations(r.actor(), resource)
	}
}

// authorizedTopic looks up the topic of a partition. It runs on every evaluation, so a revocation also applies to the
// partitions of a session and to a parked fetch.
func (op *fetchOp) authorizedTopic(part *fetchPart) (*Topic, error) {
	byID := op.r.Version >= 13
	switch {
	case !op.asBroker():
		return op.r.authorizedTopic(acl.Read, part.topic, part.id, byID)
	case op.r.allow(acl.ClusterAction, acl.Cluster()):
		t, err := op.b.topic(part.topic, part.id, byID)
		if err == nil {
			op.r.noteRecords(acl.Read, t, 0)
		}
		return t, err
	}
	return nil, kerr.TopicAuthorizationFailed
}

// findAs is Find for a client, which needs Read on the topic both before and after the search, during which
// a re-authentication may replace its groups.
func (b *Broker) findAs(ctx context.Context, actor func() audit.Actor, q records.Query, within time.Duration) (*records.Answer, error) {
	name := q.Topic
	if name == "" && b.Authorizer != nil {
		id, err := kafkaproto.ParseTopicID(q.TopicID)
		if err != nil {
			return nil, kafkaproto.Faultf(kerr.InvalidRequest, "%v", err)
		}
		t, err := b.topic("", id, true)
		if err != nil {
			return nil, kafkaproto.Faultf(kerr.UnknownTopicOrPartition, "topic with id %s does not exist", id)
		}
		name = t.Name
	}
	if b.Authorizer.Allow(actor(), acl.Read, acl.Topic(name)) {
		if q.Files != nil && b.Authorizer.Permits(actor(), acl.Alter, acl.Cluster()) {
			mayDescribe := func(topic string) bool { return b.Authorizer.Permits(actor(), acl.Describe, acl.Topic(topic)) }
			ctx = context.WithValue(ctx, administratorKey{}, mayDescribe)
		}
		answer, err := b.Find(ctx, q, within)
		if b.Authorizer.Allow(actor(), acl.Read, acl.Topic(name)) {
			return answer, err
		}
	}
	return nil, denials[acl.TypeTopic][acl.Read]
}
