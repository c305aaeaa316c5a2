package authz

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// WithJobs makes Decide consider the jobs and blocks in the metadata. It must be called before the first decision.
func (a *Authorizer) WithJobs(image func() *meta.Image) *Authorizer {
	if a == nil {
		return nil
	}
	if a.stored = image; !a.ignoreAuthors {
		a.image = image
	}
	return a
}

// concernsOwnWork reports whether an operation would read what GainsAsAuthor withholds, or change the settings by which it knows.
func (a *Authorizer) concernsOwnWork(actor audit.Actor, op acl.Operation, resource acl.Resource) bool {
	switch {
	case a == nil || a.image == nil:
	case resource.Type == acl.TypeTopic && (op == acl.Read || op == acl.AlterConfigs):
		return a.GainsAsAuthor(actor, resource.Name)
	case resource.Type == acl.TypeGroup && op == acl.AlterConfigs:
		img := a.image()
		return hasCopied(img, resource.Name) && a.judge(img).lostTopic(img.DeadLetterAuthor(resource.Name), actor)
	}
	return false
}

// GainsAsAuthor reports whether a topic would show an actor records that its current login may not read, through a view, a mirror
// or dead letters whose author it is. A job keeps the groups that its author had, but only for other readers.
func (a *Authorizer) GainsAsAuthor(actor audit.Actor, topic string) bool {
	if a == nil || a.image == nil {
		return false
	}
	img := a.image()
	if link := img.Mirrored(topic); link != nil { // Alter on the cluster is the right to use the login on a mirror's source.
		if m := img.Mirror(link.Mirror); m != nil && m.Owner == actor.Principal.String() && m.OwnerGroups != actor.Principal.Groups() &&
			!a.Permits(actor, acl.Alter, acl.Cluster()) {
			return true
		}
	}
	switch t := img.Topic(topic); {
	case t == nil:
		return false
	case t.IsView(): // A stopped view has an error of its own.
		return isAuthor(actor, t.Author()) && !a.Permits(actor, acl.Read, acl.Topic(img.Source(t).Name)) && a.TopicStop(img, t) == nil
	case t.Config[deadLettersKey] != "true":
		return false
	}
	return slices.ContainsFunc(a.copiersOf(img)[topic], func(author *meta.Author) bool { return a.judge(img).lostTopic(author, actor) })
}

const deadLettersKey = "errors.deadletterqueue.group.enable"

func isAuthor(actor audit.Actor, author *meta.Author) bool {
	return author != nil && author.Principal == actor.Principal.String()
}

// hasCopied reports whether a group's dead-letter topic can have record copies. They stay there when copying is set to false.
func hasCopied(img *meta.Image, group string) bool {
	settings := img.GroupConfig(group)
	return settings[config.DeadLetterTopicKey] != "" && settings[config.DeadLetterCopyKey] != ""
}

// lostTopic reports whether an actor is an author that could copy from a topic which its current login cannot. Any topic counts,
// because the metadata does not say what a group consumes. A Deny ends the copying, but the earlier copies stay.
func (j judge) lostTopic(author *meta.Author, actor audit.Actor) bool {
	if !isAuthor(actor, author) || author.Groups == actor.Principal.Groups() {
		return false
	}
	left := func(principal string) bool {
		group, isGroup := strings.CutPrefix(principal, acl.GroupPrefix)
		return isGroup && author.Groups.Has(group) && !actor.Principal.Groups().Has(group)
	}
	wasSuperUser := slices.ContainsFunc(j.policy.SuperUsers, left)
	for t := range j.img.Topics() {
		if topic := acl.Topic(t.Name); !j.allows(actor, acl.Read, topic) && (wasSuperUser || j.allows(ActorOf(author), acl.Read, topic) ||
			slices.ContainsFunc(readAllows(j.acls, t.Name), func(b acl.Binding) bool { return left(b.Principal) })) {
			return true
		}
	}
	return false
}

// CheckChange is CheckFormerAuthor for a change of settings after which the metadata no longer names an author of a topic's records.
func (a *Authorizer) CheckChange(actor audit.Actor, change meta.AlterResource, replace bool) (err error) {
	if a == nil || a.image == nil {
		return nil
	}
	img := a.image()
	after := func(old map[string]string, key string) string {
		switch i := slices.IndexFunc(change.Ops, func(op meta.AlterOp) bool { return op.Name == key }); {
		case i < 0 && !replace:
			return old[key]
		case i < 0 || change.Ops[i].Op == meta.OpDelete || change.Ops[i].Value == nil:
			return ""
		default:
			return strings.TrimSpace(*change.Ops[i].Value)
		}
	}
	switch t := img.Topic(change.Name); {
	case change.Type == meta.ResourceGroup && hasCopied(img, change.Name):
		old, author := img.GroupConfig(change.Name), img.DeadLetterAuthor(change.Name)
		letters := old[config.DeadLetterTopicKey]
		if after(old, config.DeadLetterTopicKey) != letters || after(old, config.DeadLetterCopyKey) == "" {
			return a.CheckFormerAuthor(actor, author, letters)
		} else if next := change.DeadLetterAuthor; author != nil && next != nil && author.Identity() != next.Identity() {
			// The copying goes on, at least from the topics that Outlets considers.
			return a.CheckFormerAuthor(actor, author, letters, append(AckedTopics(img)[change.Name], change.Name)...)
		}
	case change.Type != meta.ResourceTopic || t == nil:
	case t.IsView() && t.Author() != nil && change.Author != nil && t.Author().Principal != change.Author.Principal:
		return a.CheckFormerAuthor(actor, t.Author(), t.Name, img.Source(t).Name)
	case t.Config[deadLettersKey] == "true" && after(t.Config, deadLettersKey) != "true":
		for _, author := range a.copiersOf(img)[t.Name] {
			err = cmp.Or(err, a.CheckFormerAuthor(actor, author, t.Name))
		}
	}
	return err
}

// CheckFormerAuthor returns an error if an actor must not replace the author of a topic's records, because that user would then
// read them by name without access to their sources. Brokers cannot know the user's current groups, so none counts.
func (a *Authorizer) CheckFormerAuthor(actor audit.Actor, author *meta.Author, topic string, sources ...string) error {
	if a == nil || a.image == nil || author == nil || isAuthor(actor, author) {
		return nil
	}
	img, former := a.image(), *author
	former.Groups = acl.Groups{}
	lost := func(source string) bool { return img.Topic(source) != nil && !a.MayCopy(img, former, source) }
	d := a.Decide(ActorOf(&former), acl.Read, acl.Topic(topic))
	gains := d.Reason == acl.OwnWork || d.Allowed && slices.ContainsFunc(sources, lost)
	if !gains || img.Topic(topic) == nil || a.Revoked(img, author) || a.Permits(audit.Actor{}, acl.Read, acl.Topic(topic)) {
		return nil
	}
	return kafkaproto.Faultf(kerr.PolicyViolation, "The author %q could then read topic %s without access to its source. First deny that "+
		"user Read on the topic, or delete the Allow; see sluice docs security/revocation.", author.Principal, topic)
}

// CheckNewAuthor returns an error if an actor must not set up a view, a mirror or record copies. The metadata would name only
// the owner of its delegation token, so the requester would go on reading the records after the token has ended.
func (a *Authorizer) CheckNewAuthor(actor audit.Actor) error {
	if a == nil || a.image == nil || actor.Requester.IsZero() {
		return nil
	}
	return kafkaproto.Faultf(kerr.PolicyViolation, "A delegation token that %q created for another user cannot set up a view, a mirror "+
		"or record copies. Use another login; see sluice docs security/revocation.", actor.Requester.String())
}

// requesterMayCreate reports whether the user who created an actor's delegation token still could, without groups.
func requesterMayCreate(policy acl.Policy, set *acl.Set, actor audit.Actor) bool {
	owner := acl.User(actor.Principal.String())
	if d := policy.Decide(set, actor.Requester.Request(actor.Addr, acl.CreateTokens, owner)); d.Allowed || d.Binding != nil {
		return d.Allowed
	}
	// The token is usually used on another host than the requester's.
	allows := set.Find(acl.Filter{Type: owner.Type, Name: &owner.Name, Pattern: acl.Match, Operation: acl.AnyOperation, Permission: acl.Allow})
	return slices.ContainsFunc(allows, func(b acl.Binding) bool {
		return (b.Principal == actor.Requester.String() || b.Principal == acl.Everyone) && (b.Operation == acl.CreateTokens || b.Operation == acl.All)
	})
}

// copiers indexes the authors of record copies in one image by dead-letter topic.
type copiers struct {
	img     *meta.Image
	byTopic map[string][]*meta.Author
}

func (a *Authorizer) copiersOf(img *meta.Image) map[string][]*meta.Author {
	c := a.copiers.Load()
	if c == nil || c.img != img {
		c = &copiers{img, make(map[string][]*meta.Author)}
		for group := range img.ConfiguredGroups() {
			if hasCopied(img, group) {
				topic := img.GroupConfig(group)[config.DeadLetterTopicKey]
				c.byTopic[topic] = append(c.byTopic[topic], img.DeadLetterAuthor(group))
			}
		}
		a.copiers.Store(c)
	}
	return c.byTopic
}
