package authz

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

// need is a permission that the author of a job must have.
type need struct {
	op       acl.Operation
	resource acl.Resource
	// orCluster, if set, is an operation on the cluster that suffices too.
	orCluster acl.Operation
	// always means that config.CheckAuthorsKey does not disable the check.
	always bool
	// asClient means that the author takes the decision of a client, which includes the rules of own_work.go.
	asClient bool
}

// job is work that brokers do for an author, who is nil if none was recorded.
type job struct {
	authors.Job
	author *meta.Author
	needs  []need
}

// topicJob returns the job of a view, or of a topic with acked retention.
func topicJob(img *meta.Image, t *meta.Topic) (j job, ok bool) {
	switch {
	case t == nil:
	case t.IsView():
		source := img.Source(t).Name
		return job{authors.Job{Kind: authors.View, Name: t.Name, Target: source}, t.Author(), []need{{op: acl.Read, resource: acl.Topic(source)}}}, true
	case t.HasAckedRetention():
		return job{authors.Job{Kind: authors.AckedRetention, Name: t.Name}, t.Author(), []need{{op: acl.Delete, resource: acl.Topic(t.Name)}}}, true
	}
	return j, false
}

func copiesRecords(img *meta.Image, group string) bool {
	settings := img.GroupConfig(group)
	return settings[config.DeadLetterTopicKey] != "" && settings[config.DeadLetterCopyKey] == "true"
}

// copyNeed is the permission to copy the records of a topic. It is that of reading them.
func copyNeed(topic string) need {
	return need{op: acl.Read, resource: acl.Topic(topic), always: true, asClient: true}
}

// letterNeeds are the permissions to write to a dead-letter topic.
func letterNeeds(img *meta.Image, letters string) []need {
	needs := []need{{op: acl.Write, resource: acl.Topic(letters)}}
	if img.Topic(letters) == nil {
		needs = append(needs, need{op: acl.Create, resource: acl.Topic(letters), orCluster: acl.Create})
	}
	return needs
}

// lettersJob returns the job of a group that has a dead-letter topic and consumes the given topics.
func lettersJob(img *meta.Image, group string, consumed []string) (j job, ok bool) {
	letters := img.GroupConfig(group)[config.DeadLetterTopicKey]
	if letters == "" {
		return j, false
	}
	j = job{authors.Job{Kind: authors.DeadLetters, Name: group, Target: letters}, img.DeadLetterAuthor(group), letterNeeds(img, letters)}
	if copiesRecords(img, group) {
		for _, topic := range consumed {
			j.needs = append(j.needs, copyNeed(topic))
		}
	}
	return j, true
}

func ackedGroups(t *meta.Topic) []string {
	if t == nil || !t.HasAckedRetention() {
		return nil
	}
	return strings.Split(t.Config[config.AckedGroupsKey], ",")
}

// AckedTopics returns, by group, the topics that delete the records which the group has finished.
func AckedTopics(img *meta.Image) map[string][]string {
	topics := make(map[string][]string)
	for t := range img.Topics() {
		for _, group := range ackedGroups(t) {
			topics[group] = append(topics[group], t.Name)
		}
	}
	return topics
}

// filterJob returns the job of a group whose filter skips records of the given topics, which then delete them.
func filterJob(img *meta.Image, group string, acked []string) (j job, ok bool) {
	j = job{Job: authors.Job{Kind: authors.ShareFilter, Name: group, Target: img.GroupConfig(group)[config.ShareFilterKey]}, author: img.FilterAuthor(group)}
	for _, topic := range acked {
		j.needs = append(j.needs, need{op: acl.Delete, resource: acl.Topic(topic)})
	}
	return j, j.Target != "" && len(acked) > 0
}

// mirrorJob lists what a mirror needs continuously. Its status reports the permissions that single changes need.
func mirrorJob(img *meta.Image, m *meta.Mirror) job {
	j := job{Job: authors.Job{Kind: authors.Mirror, Name: m.Name, Target: m.Pattern}, author: m.Author()}
	for _, t := range img.MirroredBy(m.Name) {
		j.needs = append(j.needs, need{op: acl.Write, resource: acl.Topic(t.Name), always: true})
		if t.Name == meta.SchemasTopic {
			j.needs = append(j.needs, followNeed)
		}
	}
	if m.ACLs {
		j.needs = append(j.needs, need{op: acl.Alter, resource: acl.Cluster(), always: true})
	}
	return j
}

// StopError is the reason why a job must not run. Its text names the author.
type StopError struct {
	Principal string
	// Blocked or Deleted is true if the author's user is. Otherwise the author lacks Operation on Resource.
	Blocked   bool
	Deleted   bool
	Operation acl.Operation
	Resource  acl.Resource
	// View is set if the author is that of a view which the job reads.
	View string
}

func (e *StopError) Error() string {
	author := fmt.Sprintf("its author %q", e.Principal)
	if e.View != "" {
		author = fmt.Sprintf("the author %q of view %s", e.Principal, e.View)
	}
	if e.Blocked {
		return author + " is blocked"
	}
	if e.Deleted {
		return author + authors.DeletedSuffix
	}
	return fmt.Sprintf("%s lacks %s permission on %s %s", author, e.Operation, strings.ToLower(e.Resource.Type.String()), e.Resource.Name)
}

// LacksRead reports whether the job's own author needs Read permission on a topic.
func (e *StopError) LacksRead() bool { return e.Operation == acl.Read && e.View == "" }

// ActorOf returns an author as the authorizer and the audit log see it.
func ActorOf(author *meta.Author) audit.Actor {
	addr, _ := netip.ParseAddr(author.Host) // An invalid address matches only ACLs for all hosts.
	return audit.Actor{Principal: author.Identity(), Addr: addr, Scram: author.Scram}
}

// AuthorOf returns the author that a change by an actor records.
func AuthorOf(img *meta.Image, actor audit.Actor) *meta.Author {
	return img.AuthorFor(actor.Principal, actor.Addr, actor.Scram)
}

// judge decides whether jobs may run, under the current ACLs and users or after deleting some.
type judge struct {
	a            *Authorizer
	img          *meta.Image
	policy       acl.Policy
	acls         *acl.Set
	deletedUsers []string
	lenient      bool // config.CheckAuthorsKey is false
}

func (a *Authorizer) judge(img *meta.Image) judge {
	policy, acls := a.current()
	return judge{a: a, img: img, policy: policy, acls: acls, lenient: a == nil || a.ignoreAuthors}
}

// check returns nil if there is no author, or if the author has every permission.
func (j judge) check(author *meta.Author, needs ...need) *StopError {
	if author == nil {
		return nil
	}
	if user := author.User(); author.Scram && !j.lenient && (len(j.img.ScramCredentials(user)) == 0 || slices.Contains(j.deletedUsers, user)) {
		return &StopError{Principal: author.Principal, Deleted: true}
	}
	actor := ActorOf(author)
	if j.acls.Blocked(author.Principal) != nil || j.a.blockOn(actor) != nil {
		return &StopError{Principal: author.Principal, Blocked: true}
	}
	for _, n := range needs {
		if (n.always || !j.lenient) && !j.satisfies(actor, n) {
			return &StopError{Principal: author.Principal, Operation: n.op, Resource: n.resource}
		}
	}
	return nil
}

func (j judge) satisfies(actor audit.Actor, n need) bool {
	if n.asClient {
		return j.a.decide(j.policy, j.acls, actor, n.op, n.resource).Allowed
	}
	return j.allows(actor, n.op, n.resource) || n.orCluster != 0 && j.allows(actor, n.orCluster, acl.Cluster())
}

func (j judge) allows(actor audit.Actor, op acl.Operation, resource acl.Resource) bool {
	return j.policy.Decide(j.acls, actor.Principal.Request(actor.Addr, op, resource)).Allowed
}

// stop returns the reason why a job must not run, or nil. A job that reads a view stops with that view.
func (j judge) stop(work job) *StopError {
	if stop := j.check(work.author, work.needs...); stop != nil || work.Kind == authors.View {
		return stop
	}
	for _, n := range work.needs {
		if view, _ := topicJob(j.img, j.img.Topic(n.resource.Name)); n.op == acl.Read && view.Kind == authors.View {
			if stop := j.stop(view); stop != nil {
				stop.View = view.Name
				return stop
			}
		}
	}
	return nil
}

// TopicStop returns the reason why a view must not be read, or why acked retention must not delete from a topic. It
// returns nil if the job may run, and for any other topic.
func (a *Authorizer) TopicStop(img *meta.Image, t *meta.Topic) *StopError {
	work, ok := topicJob(img, t)
	if a == nil || !ok {
		return nil
	}
	return a.judge(img).stop(work)
}

// CheckDeadLetters returns a *StopError if a group must not write dead letters for a topic, and audits that.
func (a *Authorizer) CheckDeadLetters(img *meta.Image, group, topic string) error {
	work, ok := lettersJob(img, group, []string{topic})
	if a == nil || !ok {
		return nil
	}
	stop := a.judge(img).stop(work)
	if stop == nil {
		return nil
	}
	if work.author != nil {
		actor, denied := ActorOf(work.author), work.needs[0]
		actor.Request = "dead-letter copy"
		a.audit.Denied(actor, cmp.Or(stop.Operation, denied.op).String(), cmp.Or(stop.Resource, denied.resource).String(), stop.Error())
	}
	return stop
}

// MayFilter reports whether a group's filter may skip the records of a topic.
func (a *Authorizer) MayFilter(img *meta.Image, group, topic string) bool {
	if a == nil || img.FilterAuthor(group) == nil || !slices.Contains(ackedGroups(img.Topic(topic)), group) {
		return true
	}
	work, _ := filterJob(img, group, []string{topic})
	return a.judge(img).stop(work) == nil
}

// MayCopy reports whether an author may copy the records of a topic into dead letters.
func (a *Authorizer) MayCopy(img *meta.Image, author meta.Author, topic string) bool {
	return a.judge(img).check(&author, copyNeed(topic)) == nil
}

// Revoked reports whether the user of an author was deleted or is blocked.
func (a *Authorizer) Revoked(img *meta.Image, author *meta.Author) bool {
	return a.judge(img).check(author) != nil
}

// AuthorStop returns the reason why an author may not perform an operation, or nil.
func (a *Authorizer) AuthorStop(img *meta.Image, author *meta.Author, op acl.Operation, resource acl.Resource) *StopError {
	return a.judge(img).check(author, need{op: op, resource: resource, always: true})
}
