package api

import (
	"net/netip"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/audit"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// recordDeadLetterAuthor names the requester in each change of a group's dead-letter settings. The topics that the
// group will consume are not known yet, so MayCopyRecords checks the author's permission whenever records are copied.
func (r *Request) recordDeadLetterAuthor(resources []meta.AlterResource) {
	if r.broker.Authorizer == nil || r.broker.Controller.Image().FeatureLevel() < feature.Level5 {
		return
	}
	for i, res := range resources {
		if res.Type == meta.ResourceGroup && slices.ContainsFunc(res.Ops, func(op meta.AlterOp) bool {
			return op.Name == config.DeadLetterTopicKey || op.Name == deadLetterCopyKey
		}) {
			actor := r.actor()
			resources[i].DeadLetterAuthor = &meta.Author{Principal: actor.Principal, Host: actor.Addr.Unmap().WithZone("").String()}
		}
	}
}

// MayCopyRecords reports whether an author can read a topic, or can create the ACL that allows it.
func (b *Broker) MayCopyRecords(author meta.Author, topic string) bool {
	addr, _ := netip.ParseAddr(author.Host) // An invalid address matches only ACLs for all hosts.
	actor := audit.Actor{Principal: author.Principal, Addr: addr, Request: "dead-letter copy"}
	return b.Authorizer == nil || b.Authorizer.Permits(actor, acl.Alter, acl.Cluster()) || b.Authorizer.Allow(actor, acl.Read, acl.Topic(topic))
}
