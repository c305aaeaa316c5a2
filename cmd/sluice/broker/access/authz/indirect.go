package authz

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

// Outlets returns the other topics that show the records of a topic, through jobs that may run: its views, the
// dead-letter topics that get copies, and the outlets of those. The metadata does not say what a group consumes, so only
// the groups that have the topic's name or that its acked retention lists count.
func (a *Authorizer) Outlets(img *meta.Image, topic string) []string {
	all, j := []string{topic}, a.judge(img)
	add := func(name string, work job) {
		if !slices.Contains(all, name) && j.stop(work) == nil {
			all = append(all, name)
		}
	}
	for i := 0; i < len(all); i++ {
		t := img.Topic(all[i])
		if t == nil {
			continue
		}
		for _, view := range img.Views(t.ID) {
			work, _ := topicJob(img, view)
			add(view.Name, work)
		}
		for _, group := range append(ackedGroups(t), t.Name) {
			if copiesRecords(img, group) {
				work, _ := lettersJob(img, group, []string{t.Name})
				add(work.Target, work)
			}
		}
	}
	return all[1:]
}

// Readers returns an actor for each ACL that lets a principal read a topic. The zero actor stands for everyone.
func (a *Authorizer) Readers(topic string) (all []audit.Actor) {
	if a.Permits(audit.Actor{}, acl.Read, acl.Topic(topic)) {
		return []audit.Actor{{}}
	}
	_, acls := a.current()
	for _, b := range readAllows(acls, topic) {
		host, _, _ := strings.Cut(b.Host, "/")
		addr, _ := netip.ParseAddr(host) // An invalid address matches only ACLs for all hosts.
		all = append(all, audit.Actor{Principal: acl.NewPrincipal(b.Principal), Addr: addr})
	}
	return all
}

func readAllows(acls *acl.Set, topic string) []acl.Binding {
	found := acls.Find(acl.Filter{Type: acl.TypeTopic, Name: &topic, Pattern: acl.Match, Operation: acl.AnyOperation, Permission: acl.Allow})
	return slices.DeleteFunc(found, func(b acl.Binding) bool { return b.Operation != acl.Read && b.Operation != acl.All })
}

// followNeed is the permission to change every subject and schema id, which a followed topic can do.
var followNeed = need{op: acl.Alter, resource: acl.Cluster()}

// followJobs returns a job for the cluster and for each broker whose dynamic settings name a topic to follow.
func followJobs(img *meta.Image) (all []job) {
	scopes := []string{""}
	for _, n := range img.Nodes() {
		scopes = append(scopes, strconv.Itoa(int(n.ID)))
	}
	for _, scope := range scopes {
		if topic := img.BrokerConfig(scope)[config.RegistryFollowKey]; topic != "" {
			needs := []need{followNeed, {op: acl.Read, resource: acl.Topic(topic)}}
			all = append(all, job{authors.Job{Kind: authors.SchemaFollowing, Name: topic, Target: scope}, img.FollowAuthor(scope), needs})
		}
	}
	return all
}

// Follower returns the author for whom the registry follows a topic, and the reason why it must not. The author is nil
// if none was recorded, as for a setting in a broker's file.
func (a *Authorizer) Follower(img *meta.Image, topic string) (author *meta.Author, stop *StopError) {
	jobs := followJobs(img)
	if link := img.Mirrored(topic); link != nil && topic == meta.SchemasTopic {
		jobs = append(jobs, job{authors.Job{Name: topic}, img.Mirror(link.Mirror).Author(), []need{followNeed}})
	}
	for _, work := range jobs {
		if work.Name == topic && work.author != nil && stop == nil {
			author, stop = work.author, a.judge(img).stop(work)
		}
	}
	return author, stop
}

// CopyAuthor returns the author for the copy of another cluster's job, and whether the copy then runs. The copy keeps the
// job's author. The exception is a running job whose author this cluster neither allows nor denies that work, such as a
// super user of the other cluster. Its copy keeps the current author while that one may run it, and otherwise gets owner.
func (a *Authorizer) CopyAuthor(img *meta.Image, source authors.Job, current, owner *meta.Author) (author *meta.Author, runs bool) {
	j, needs, original := a.judge(img), needsOf(img, source), source.Recorded(img)
	denied := func(n need) bool {
		actor := ActorOf(original)
		d := j.policy.Decide(j.acls, actor.Principal.Request(actor.Addr, n.op, n.resource))
		return !d.Allowed && d.Binding != nil
	}
	switch {
	case original != nil && current != nil && original.Identity() == current.Identity() && original.Host == current.Host &&
		(current.Scram || !original.Scram):
		author = current
	case original != nil && (source.Stopped != "" || j.check(original, needs...) == nil || slices.ContainsFunc(needs, denied)):
		author = original
	case current != nil && j.check(current, needs...) == nil:
		author = current
	default:
		author = owner
	}
	return author, j.check(author, needs...) == nil
}

// needsOf returns the permissions that another cluster's job needs on this one, except those for record copies.
func needsOf(img *meta.Image, j authors.Job) []need {
	switch j.Kind {
	case authors.View:
		return []need{{op: acl.Read, resource: acl.Topic(j.Target)}}
	case authors.DeadLetters:
		return letterNeeds(img, j.Target)
	case authors.ShareFilter:
		work, _ := filterJob(img, j.Name, AckedTopics(img)[j.Name])
		return work.needs
	}
	return []need{{op: acl.Delete, resource: acl.Topic(j.Name)}}
}
