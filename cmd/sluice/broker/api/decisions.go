package api

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// decide lists and logs a decision about a client. Failed logins and denials reach the list through the audit log,
// which writes their lines.
func (b *Broker) decide(s samples.Subject, reason, remedy string) {
	d, due := b.decisions.Add(samples.Decision{Subject: s, Reason: reason, Remedy: remedy}, b.Clock)
	if !due {
		return
	}
	level, attrs := slog.LevelWarn, []slog.Attr{}
	if d.Kind.Routine() {
		level = slog.LevelInfo
	}
	for _, field := range [][2]string{
		{"client_id", d.ClientID}, {"principal", d.Principal}, {"address", d.Address}, {"request", d.Request},
		{"resource", d.Resource}, {"code", d.Code}, {"reason", d.Reason}, {"remedy", d.Remedy},
	} {
		if field[1] != "" {
			attrs = append(attrs, slog.String(field[0], field[1]))
		}
	}
	b.Log.LogAttrs(context.Background(), level, d.Kind.Title(), append(attrs, slog.Int64("count", d.Count))...)
}

// connectionRefused records that a listener has closed a connection for a reason other than a request.
func (b *Broker) connectionRefused(from netip.Addr, code, reason, remedy string) {
	b.decide(samples.Subject{Kind: samples.ConnectionRefused, Code: code, Address: addressText(from)}, reason, remedy)
}

// refusals has the reason and the remedy of each way in which the server ends a connection. The audit log reports a TLS handshake.
var refusals = map[server.Refusal][2]string{
	server.RefusedTotal:    {"the broker has too many connections", "look for a connection leak"},
	server.RefusedPerIP:    {"the address has too many connections", "look for a connection leak"},
	server.RefusedRate:     {"the address opens connections too fast", "reuse connections"},
	server.RefusedStranger: {"the client does not speak this listener's protocol", "check its port and security.protocol, and that no PROXY header is sent"},
	server.RefusedSize:     {"a request is too large", "send smaller requests"},
	server.RefusedStalled:  {"the client has stopped in the middle of a request", "check the client and the network"},
	server.RefusedStuck:    {"the client does not read its responses", "check the client and the network"},
}

// listRefusal lists a connection that the server has ended. The server writes the log line, which has more details.
func (b *Broker) listRefusal(r server.Rejection) {
	text, listed := refusals[r.Reason]
	if !listed {
		return
	}
	if r.Setting != "" {
		text[1] += ", or raise " + r.Setting
	}
	s := samples.Subject{Kind: samples.ConnectionRefused, Code: string(r.Reason), Principal: r.User, Address: addressText(r.Addr)}
	b.decisions.Add(samples.Decision{Subject: s, Reason: text[0], Remedy: text[1]}, b.Clock)
}

func addressText(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	}
	return a.Unmap().String()
}

func (r *Request) subject(kind samples.Kind, code string, resource acl.Resource) samples.Subject {
	a := r.actor()
	s := samples.Subject{
		Kind: kind, Code: code, Principal: a.Principal.String(), ClientID: a.ClientID, Address: addressText(a.Addr), Request: a.Request,
	}
	if resource != (acl.Resource{}) {
		s.Resource = resource.String()
	}
	return s
}

// rejected records an error that the client receives, unless it is part of normal operation. An empty message stands for
// the error's standard description.
func (r *Request) rejected(resource acl.Resource, code int16, message string) {
	known := kerr.TypedErrorForCode(code)
	remedy, notable := remedyFor(kmsg.Key(r.Key), known)
	if !notable {
		return
	}
	if names := r.readOnlySettings(resource, known); len(names) > 0 {
		message = "the client tried to change settings that a broker reads only at its start: " + wording.SomeOf(names)
		remedy = "set them in the broker's configuration file and restart it, or stop the client from changing them"
	}
	if message == "" {
		message = known.Description
	}
	s := r.subject(samples.RequestRejected, known.Message, resource)
	switch kmsg.Key(r.Key) {
	case kmsg.JoinGroup, kmsg.SyncGroup, kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.StreamsGroupHeartbeat:
		s.Kind = samples.JoinRejected
	}
	if known == kerr.ProducerFenced || known == kerr.InvalidProducerEpoch {
		s.Kind = samples.ProducerFenced
	}
	b, key := r.broker, kmsg.Key(r.Key)
	wrongType := key == kmsg.JoinGroup && known == kerr.InconsistentGroupProtocol || key == kmsg.ConsumerGroupHeartbeat && known == kerr.GroupIDNotFound
	if !wrongType {
		b.decide(s, message, remedy)
		return
	}
	b.Groups.ShareGroupStatus(resource.Name, false, func(_ bool, err error) {
		if err == nil {
			message = "an ordinary consumer tried to join a share group, such as a queue's"
			remedy = "use a share consumer or sluice queue work, or give the consumer another group.id"
		}
		b.decide(s, message, remedy)
	})
}

// topicRejected is rejected for a partition of a Produce or Fetch request. It withholds the messages that can quote a
// record, or name the source of a view or mirror.
func (r *Request) topicRejected(t *Topic, err error) {
	if t == nil {
		return
	}
	code, message := kafkaproto.Code(err), ""
	if code != kerr.InvalidRecord.Code && t.readOnly() == nil {
		message = *kafkaproto.Message(err)
	}
	r.rejected(acl.Topic(t.Name), code, message)
}

// topicMissing records a name that no topic has, if the client keeps asking for it.
func (r *Request) topicMissing(req *kmsg.MetadataRequest, name string) {
	b := r.broker
	reason := "the client keeps asking for a topic that does not exist, and auto.create.topics.enable is false"
	if b.Config.Broker().AutoCreateTopics {
		if r.Version < 4 || req.AllowAutoTopicCreation { // The creation was denied, which the audit log reports.
			return
		}
		reason = "the client keeps asking for a topic that does not exist, and does not allow its automatic creation"
	}
	if meta.IsInternal(name) || name == meta.SchemasTopic || r.hides(name) { // The broker creates the former when it needs them.
		return
	}

	s := r.subject(samples.TopicMissing, kerr.UnknownTopicOrPartition.Message, acl.Topic(name))
	if b.decisions.Persists(s, b.Clock) {
		b.decide(s, reason, "correct the name in the client, or create the topic")
	}
}

// tookProducerID lists a client that takes many producer ids. It counts by principal and address, because some libraries
// give each producer another client id.
func (r *Request) tookProducerID() {
	const many = 1000
	s := r.subject(samples.ManyProducerIDs, "", acl.Resource{})
	client := samples.Subject{Kind: s.Kind, Principal: s.Principal, Address: s.Address}
	if b := r.broker; b.decisions.Reaches(client, many, time.Hour, b.Clock) {
		b.decide(s, fmt.Sprintf("this user and address took %d producer ids within an hour; each takes memory until it expires", many),
			"reuse producers and transactional ids")
	}
}

// TransactionTimedOut records that the coordinator has aborted a transaction and fenced its producer.
func (b *Broker) TransactionTimedOut(id string, timeoutMs int32) {
	b.decide(samples.Subject{Kind: samples.ProducerFenced, Code: "transaction_timeout", Resource: acl.TransactionalID(id).String()},
		fmt.Sprintf("the transaction was open for more than %d ms, and was aborted", timeoutMs),
		"look for a crashed or slow producer, or raise its transaction.timeout.ms")
}

// LetterTopicCreated records that a share group's first dead letter has created its topic.
func (b *Broker) LetterTopicCreated(topic string) {
	b.decide(samples.Subject{Kind: samples.TopicCreated, Code: "automatic", Resource: acl.Topic(topic).String()},
		"a share group's dead-letter topic did not exist", "errors.deadletterqueue.auto.create.topics.enable=false prevents this")
}
