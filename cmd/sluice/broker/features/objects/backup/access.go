package backup

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// permissions checks the operations of one client, and keeps the first denial.
type permissions struct {
	authorizer *authz.Authorizer
	actor      audit.Actor
	denial     error
	// named is true if the client has named the resources itself, so a denial may repeat them.
	named bool
}

func (p *permissions) mayDescribe(topic string) bool {
	return p.authorizer.Permits(p.actor, acl.Describe, acl.Topic(topic))
}

func (p *permissions) need(op acl.Operation, resource acl.Resource) {
	if p.denial != nil || p.authorizer.Allow(p.actor, op, resource) {
		return
	}
	if resource.Type == acl.TypeTopic && !p.named && !p.mayDescribe(resource.Name) {
		p.denial = kafkaproto.Faultf(kerr.TopicAuthorizationFailed,
			"the restore needs %s permission on a topic that you may not describe; the audit log names it", op)
		return
	}

	code := map[acl.ResourceType]*kerr.Error{acl.TypeTopic: kerr.TopicAuthorizationFailed, acl.TypeGroup: kerr.GroupAuthorizationFailed}[resource.Type]
	p.denial = kafkaproto.Faultf(cmp.Or(code, kerr.ClusterAuthorizationFailed), "the restore needs %s permission on %s %.260q",
		op, strings.ToLower(resource.Type.String()), resource.Name)
}

func (p *permissions) needCreate(topic string) {
	if !p.authorizer.Permits(p.actor, acl.Create, acl.Cluster()) {
		p.need(acl.Create, acl.Topic(topic))
	}
}

// needTopic checks that the client could create a topic of the backup under a name, and fill it.
func (p *permissions) needTopic(name string, t *meta.Topic) {
	p.needCreate(name)
	p.need(acl.Write, acl.Topic(name))
	if t.HasAckedRetention() {
		p.need(acl.Delete, acl.Topic(name))
	}
}

// needTopics checks the topics, views and positions of a plan.
func (pl *plan) needTopics(p *permissions) {
	for _, t := range pl.topics {
		p.needTopic(t.Name, pl.old.Topic(t.Name))
	}
	for _, v := range pl.views {
		p.needCreate(v.Name)
		p.need(acl.Read, acl.Topic(pl.old.Source(v).Name))
	}
	for _, g := range pl.groups {
		p.need(acl.Read, acl.Group(g.id))
		for _, at := range g.positions {
			p.need(acl.Read, acl.Topic(pl.old.TopicByID(at.Topic).Name))
		}
	}
}

func (pl *plan) needGroupSettings(p *permissions, id string) {
	p.need(acl.AlterConfigs, acl.Group(id))
	if letters := pl.old.GroupConfig(id)[config.DeadLetterTopicKey]; letters != "" {
		p.need(acl.Write, acl.Topic(letters))
	}
}

// authorizeCluster checks the permissions for users, ACLs, quotas, settings and schema ids.
func authorizeCluster(authorizer *authz.Authorizer, actor audit.Actor) error {
	p := permissions{authorizer: authorizer, actor: actor}
	p.need(acl.Alter, acl.Cluster())
	p.need(acl.AlterConfigs, acl.Cluster())
	return p.denial
}

// authorizeTopicRequest keeps the backups and restores of a topic from a client that may not describe it. A plan needs
// Write in any case.
func authorizeTopicRequest(authorizer *authz.Authorizer, actor audit.Actor, req *restore.Request) error {
	p := permissions{authorizer: authorizer, actor: actor, denial: authorizeCluster(authorizer, actor), named: true}
	if endsPause(req) {
		return p.denial
	}

	for _, name := range []string{req.Topic, cmp.Or(req.As, req.Topic)} {
		if req.Action == restore.PlanTopic || req.Action == restore.StartTopic || req.Action == restore.HoldTopic {
			p.need(acl.Write, acl.Topic(name))
		}
		p.need(acl.Describe, acl.Topic(name))
	}
	return p.denial
}

// authorizeHidden checks the topics that a client may not describe. It precedes the plan, whose rejection can name them.
func authorizeHidden(authorizer *authz.Authorizer, actor audit.Actor, topics []*meta.Topic) error {
	p := permissions{authorizer: authorizer, actor: actor}
	for _, t := range topics {
		if !t.IsView() && !p.mayDescribe(t.Name) {
			p.needTopic(t.Name, t)
		}
	}
	return p.denial
}

// authorize checks that a client could create the whole plan with Kafka's APIs. Jobs keep their old authors.
func (pl *plan) authorize(authorizer *authz.Authorizer, actor audit.Actor) error {
	p := permissions{authorizer: authorizer, actor: actor, denial: authorizeCluster(authorizer, actor)}
	if p.denial == nil && pl.old.ACLs().BlockOn(actor.Principal) != nil {
		return kafkaproto.Faultf(kerr.ClusterAuthorizationFailed, "the backup blocks %q; restore it as another administrator", actor.Principal.String())
	}
	pl.needTopics(&p)
	for id := range pl.old.ConfiguredGroups() {
		pl.needGroupSettings(&p, id)
	}
	onSubject := func(op acl.Operation, subject string) {
		p.need(op, rules.Resource(pl.old, subject, func(r acl.Resource) acl.Decision { return authorizer.Decide(actor, op, r) }))
	}
	for subject := range pl.old.Schemas().Subjects("") {
		onSubject(acl.Write, subject)
	}
	for settings := range pl.old.Schemas().AllSettings() {
		onSubject(acl.AlterConfigs, settings.Subject)
	}
	return p.denial
}
