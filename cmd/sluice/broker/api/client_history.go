package api

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/clienthistory"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	records "github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// connHistory is a connection's part of the client history.
type connHistory struct {
	client    uses.Client // what cannot change while the connection lasts
	delegated bool
	cache     clienthistory.Cache
}

func (h *connHistory) open(c *server.Conn) {
	h.client = uses.Client{Host: c.RemoteIP().Unmap().WithZone(""), Cleartext: !c.Listener().UsesTLS()}
	if d, ok := c.NetConn().(delegatedConn); ok {
		h.client = d.Client()
		h.delegated = true
	}
	h.client.Listener = c.Listener().Name
}

// note adds an access to the client history.
func (r *Request) note(what uses.Access, bytes int) {
	if r.broker.Uses == nil || r.owner != nil {
		return
	}
	info := r.Info()
	h := &info.history
	if h.delegated && r.ClientID == uses.InternalClientID {
		return
	}

	who := h.client
	who.Principal = r.broker.Controller.Image().Effective(info.principal())
	who.ClientID = r.ClientID
	if !h.delegated {
		who.Software = unnull(info.activity.software.Load())
		who.Version = unnull(info.activity.softwareVersion.Load())
	}
	r.broker.Uses.Note(&h.cache, &who, what, int64(bytes))
}

// observe runs the rule of a request on a broker that enforces none, so that the history has what an authorizer would be
// asked. The rule cannot affect the request: its result is dropped, withhold removes nothing, and the amendments see the
// response after it is encoded.
func (r *Request) observe() {
	if r.broker.Uses == nil || r.isProduce() || r.Key == int16(kmsg.Fetch) {
		return
	}
	r.notePresence()
	if rule := accessRules[kmsg.Key(r.Key)]; rule != nil {
		r.observing = true
		rule(r)
		r.observing = false
		r.hooks.observers = takeAll(&r.hooks.amendments)
	}
}

// notePresence records a client whose request may need no permission, because it still depends on its listener.
func (r *Request) notePresence() {
	switch kmsg.Key(r.Key) {
	case kmsg.Metadata, kmsg.DescribeCluster, kmsg.DescribeTopicPartitions, kmsg.ListGroups, kmsg.ListTransactions:
		var what uses.Access
		if r.listsAllTopics() {
			what = uses.TopicListing()
		}
		r.note(what, 0)
	default:
	}
}

func (r *Request) listsAllTopics() bool {
	req, isMetadata := r.Body.(*kmsg.MetadataRequest)
	if !isMetadata {
		return false
	}
	return req.Topics == nil || (r.Version == 0 && len(req.Topics) == 0)
}

// noteSubscription records the Read that a member needs as soon as it gets a partition, which a spare member has not yet.
func (r *Request) noteSubscription(topics ...string) {
	for _, name := range topics {
		topic := acl.Topic(name)
		r.note(uses.Access{Operation: acl.Read, Resource: topic, Denied: !r.permits(acl.Read, topic)}, 0)
	}
}

// noteJoin records the subscription of a classic consumer. All versions of it begin with the version and the topics, and
// all protocols of a member have the same.
func (r *Request) noteJoin(req *kmsg.JoinGroupRequest) {
	if r.broker.Uses == nil || req.ProtocolType != "consumer" || len(req.Protocols) == 0 {
		return
	}

	in := kbin.Reader{Src: req.Protocols[0].Metadata}
	in.Int16()
	for range in.ArrayLen() {
		topic := in.UnsafeString()
		if !in.Ok() {
			return
		}
		r.noteSubscription(topic)
	}
}

// carriesRecords reports whether the handler of a request authorizes its topics with authorizedTopic.
func (r *Request) carriesRecords() bool {
	key := kmsg.Key(r.Key)
	return key == kmsg.Produce || key == kmsg.Fetch || key == kmsg.ShareFetch || key == kmsg.ShareAcknowledge
}

func (r *Request) noteRecords(op acl.Operation, t *Topic, bytes int) {
	r.note(uses.Access{Operation: op, Resource: acl.Topic(t.Name), TopicID: t.ID}, bytes)
}

// noteInstead records the narrow permission for a request that an operation on the cluster has allowed.
func (r *Request) noteInstead(onCluster, op acl.Operation, resource acl.Resource) {
	r.note(uses.Access{Operation: op, Resource: resource, OrCluster: onCluster}, 0)
}

func (r *Request) noteDeletions(req *kmsg.DeleteTopicsRequest) {
	for _, name := range req.TopicNames {
		r.noteInstead(acl.Delete, acl.Delete, acl.Topic(name))
	}
	for _, t := range req.Topics {
		if known := r.broker.Controller.Image().TopicByID(t.TopicID); known != nil {
			r.noteInstead(acl.Delete, acl.Delete, acl.Topic(known.Name))
		} else if t.Topic != nil {
			r.noteInstead(acl.Delete, acl.Delete, acl.Topic(*t.Topic))
		}
	}
}

// noteWrite records the batches for a topic, which may be nil. If all are rejected permanently, the client needs the
// permission, but has not used the topic.
func (op *produceOp) noteWrite(t *Topic, sent *kmsg.ProduceRequestTopic, result *kmsg.ProduceResponseTopic) {
	if t == nil {
		return
	}

	bytes, used := 0, false
	for i := range sent.Partitions {
		if !op.rejects(&result.Partitions[i]) {
			bytes += len(sent.Partitions[i].Records)
			used = true
		}
	}

	if used {
		op.r.noteRecords(acl.Write, t, bytes)
	} else {
		op.r.note(uses.Access{Operation: acl.Write, Resource: acl.Topic(t.Name)}, 0)
	}
}

// rejects reports whether a partition has an error that a retry would not end.
func (op *produceOp) rejects(rp *kmsg.ProduceResponseTopicPartition) bool {
	if !op.failed.Load() {
		return false
	}

	op.mu.Lock()
	defer op.mu.Unlock()
	return rp.ErrorCode != 0 && !kerr.TypedErrorForCode(rp.ErrorCode).Retriable
}

// noteFetched adds the bytes of a response to the rows that authorizedTopic has noted.
func (r *Request) noteFetched(results []fetchResult) {
	bytes := 0
	for i := range results {
		t := results[i].topic
		if t == nil {
			continue
		}

		bytes += results[i].size()
		if bytes > 0 && (i == len(results)-1 || results[i+1].topic != t) {
			r.noteRecords(acl.Read, t, bytes)
			bytes = 0
		}
	}
}

// shareObserver is shareCheck without an authorizer. It denies nothing.
func (r *Request) shareObserver() func(kafkaproto.TopicID) error {
	if r.broker.Uses == nil {
		return nil
	}
	return func(id kafkaproto.TopicID) error {
		if t, err := r.broker.topic("", id, true); err == nil {
			r.noteRecords(acl.Read, t, 0)
		}
		return nil
	}
}

func (r *Request) noteLookup(q records.Query, answer *records.Answer, result error) {
	id, _ := kafkaproto.ParseTopicID(q.TopicID) // An invalid id belongs to no topic.
	what := clienthistory.Read(q.Topic, kafkaproto.TopicID{})
	if t, err := r.broker.topic(q.Topic, id, q.Topic == ""); err == nil {
		what = clienthistory.Read(t.Name, t.ID)
	}
	if errors.Is(result, kerr.TopicAuthorizationFailed) {
		what.Denied = true
		what.TopicID = kafkaproto.TopicID{}
	}
	if what.Resource.Name != "" {
		r.note(what, answer.Bytes())
	}
}

func (b *Broker) clientHistory(r *Request, q uses.Query) uses.Report {
	op, topic, isForOwners := q.OwnerPermission()
	isOwner := isForOwners && r.permits(op, topic)
	report := b.Uses.Report(q, func(resource acl.Resource) bool {
		return r.mayDescribe(resource) || (isOwner && resource.Type == acl.TypeGroup)
	})
	if q.Groups && q.Topic != "" {
		report.Rows = b.withoutUnrelatedGroups(r, q.Topic, report.Rows)
	}
	if !r.permits(acl.Alter, acl.Cluster()) {
		report.HideGroups()
	}
	if !r.mayDescribe(acl.Cluster()) {
		return report
	}

	report.Policy = b.Authorizer.Policy(func(superUser string) bool {
		return slices.ContainsFunc(report.Rows, func(row uses.Row) bool { return row.Principal.ListedIn([]string{superUser}) })
	})
	return report
}

// inHistoryTurn serves a call, and encodes its result, while no other query for the client history runs.
func inHistoryTurn(h callHandler) callHandler {
	admit := h.admit
	h.admit = func(r *Request, request *kmsg.Tags) (func(*kmsg.Tags), error) {
		work, err := admit(r, request)
		if work == nil {
			return nil, err
		}
		return func(response *kmsg.Tags) { r.broker.Uses.InTurn(func() { work(response) }) }, nil
	}
	return h
}
