package api

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// author returns the requester, or nil if ACLs are not enforced or the cluster is below the level that can store it.
func (r *Request) author(needed feature.Level) *meta.Author {
	img := r.broker.Controller.Image()
	if r.broker.Authorizer == nil || img.FeatureLevel() < needed {
		return nil
	}
	return authz.AuthorOf(img, r.actor())
}

// maxNamedBytes bounds a tag that names authors or groups. The three authors of a queue fit with the largest groups.
const maxNamedBytes = 64 << 10

// namedAuthors is the value of calls.Authors.
type namedAuthors struct {
	r    *Request
	jobs []authors.Job
	err  error
}

func (r *Request) namedAuthors() namedAuthors {
	n, tags := namedAuthors{r: r}, new(kmsg.Tags)
	switch req := r.Body.(type) {
	case *kmsg.IncrementalAlterConfigsRequest:
		if len(req.Resources) > 0 {
			tags = &req.Resources[0].UnknownTags
		}
	case *kmsg.CreateTopicsRequest:
		tags = &req.UnknownTags
	}
	if !calls.Authors.Has(tags) {
		return n
	}
	n.jobs, n.err = calls.Authors.Query(tags, maxNamedBytes)
	if n.err != nil || n.jobs == nil || slices.ContainsFunc(n.jobs, func(j authors.Job) bool {
		_, invalid := netip.ParseAddr(j.Host)
		return !strings.Contains(j.Author, ":") || invalid != nil && j.Host != ""
	}) {
		n.jobs, n.err = nil, kafkaproto.Faultf(kerr.InvalidRequest, "An author needs a principal of the form User:name, and its host must be an IP address.")
	}
	return n
}

// check lets a client name another author only if it could give itself that user's permissions.
func (n namedAuthors) check() error {
	own := n.r.actor().Principal
	for _, j := range n.jobs {
		switch {
		case j.Author == own.String() && (j.Groups.IsZero() || j.Groups == own.Groups()):
		case n.r.allow(acl.Alter, acl.Cluster()):
			return nil
		case j.Author == own.String():
			return kafkaproto.Faultf(kerr.ClusterAuthorizationFailed, "Naming other groups than your own needs Alter permission on the cluster.")
		default:
			return kafkaproto.Faultf(kerr.ClusterAuthorizationFailed, "Naming another user as the author needs Alter permission on the cluster.")
		}
	}
	return n.err
}

// of returns the named author of a job, or else Request.author. A broker without an authorizer records a named author too.
func (n namedAuthors) of(needed feature.Level, name string, kinds ...authors.JobKind) *meta.Author {
	img := n.r.broker.Controller.Image()
	i := slices.IndexFunc(n.jobs, func(j authors.Job) bool { return j.Name == name && slices.Contains(kinds, j.Kind) })
	if i >= 0 && img.FeatureLevel() >= needed && n.r.permits(acl.Alter, acl.Cluster()) {
		return n.jobs[i].Recorded(img)
	}
	return n.r.author(needed)
}

// startsJob reports whether a setting makes the broker read, write or delete records or schemas on the client's behalf.
// checkSetting authorizes exactly these, and the client becomes their author.
func startsJob(target acl.ResourceType, name string, given *string) bool {
	value := strings.TrimSpace(unnull(given)) // as the controller stores it
	switch name {
	case config.ViewSource, config.AckedGroupsKey:
		return target == acl.TypeTopic && value != ""
	case config.RetentionPolicyKey:
		return target == acl.TypeTopic && value == "acked"
	case config.RegistryFollowKey:
		return target == acl.TypeCluster && value != ""
	case config.DeadLetterTopicKey:
		return target == acl.TypeGroup && value != ""
	case config.DeadLetterCopyKey:
		return target == acl.TypeGroup && strings.EqualFold(value, "true")
	}
	return false
}

// recordAuthors names the author in each change that sets up a job, even if the value stays the same.
func (r *Request) recordAuthors(resources []meta.AlterResource) {
	named := r.namedAuthors()
	for i, res := range resources {
		starts := func(target acl.ResourceType) bool {
			return slices.ContainsFunc(res.Ops, func(op meta.AlterOp) bool { return op.Op != meta.OpDelete && startsJob(target, op.Name, op.Value) })
		}
		if res.Type == meta.ResourceGroup && r.setsFilter(res) {
			resources[i].Author = named.of(feature.Level6, res.Name, authors.ShareFilter)
		}
		switch {
		case res.Type == meta.ResourceGroup && starts(acl.TypeGroup):
			resources[i].DeadLetterAuthor = named.of(feature.Level5, res.Name, authors.DeadLetters)
		case res.Type == meta.ResourceTopic && starts(acl.TypeTopic):
			resources[i].Author = named.of(feature.Level6, res.Name, authors.View, authors.AckedRetention)
		case res.Type == meta.ResourceBroker && starts(acl.TypeCluster):
			resources[i].Author = r.author(feature.Level7)
		}
	}
}

// removeUnsafeTakeOvers removes the changes that Authorizer.CheckChange rejects, and returns their errors.
func (r *Request) removeUnsafeTakeOvers(cmd *meta.AlterConfigs) (rejected []meta.AlteredResource) {
	cmd.Resources = slices.DeleteFunc(cmd.Resources, func(res meta.AlterResource) bool {
		err := r.broker.Authorizer.CheckChange(r.actor(), res, cmd.Replace)
		if err != nil {
			rejected = append(rejected, meta.AlteredResource{Type: res.Type, Name: res.Name, Err: err})
		}
		return err != nil
	})
	return rejected
}

// setsFilter reports whether the requester becomes the author of a group's filter. Repeating the current filter needs no
// Delete permission, and a client without it must not stop the group that way.
func (r *Request) setsFilter(group meta.AlterResource) bool {
	return slices.ContainsFunc(group.Ops, func(op meta.AlterOp) bool { return op.Name == config.ShareFilterKey && op.Op != meta.OpDelete }) &&
		!slices.ContainsFunc(authz.AckedTopics(r.broker.Controller.Image())[group.Name], func(topic string) bool {
			return !r.permits(acl.Delete, acl.Topic(topic))
		})
}

// viewStop returns the reason why a topic is a stopped view, or nil.
func (b *Broker) viewStop(img *meta.Image, t *meta.Topic) *authz.StopError {
	if t == nil || !t.IsView() {
		return nil
	}
	return b.Authorizer.TopicStop(img, t)
}

// checkView fails for a stopped view. The error names neither the author nor the source, but the audit event does.
func (r *Request) checkView(op acl.Operation, id kafkaproto.TopicID) error {
	img := r.broker.Controller.Image()
	t := img.TopicByID(id)
	stop := r.broker.viewStop(img, t)
	if stop == nil {
		return nil
	}
	r.broker.Audit.Denied(r.actor(), op.String(), acl.Topic(t.Name).String(), "the view is stopped: "+stop.Error())
	return errViewStopped
}

var errViewStopped = kafkaproto.Faultf(kerr.TopicAuthorizationFailed, "The view is stopped, because its author may not read its source: %s.", authors.Remedy)

// checkViewOffsets keeps the offsets of a stopped view, which reveal its matches, from clients that cannot read the source.
// The error is not a denial, on which some admin clients discard the offsets of all other topics.
func (r *Request) checkViewOffsets(name string) error {
	img := r.broker.Controller.Image()
	t := img.Topic(name)
	if t != nil && t.IsView() && !r.permits(acl.Read, acl.Topic(img.Source(t).Name)) &&
		(r.checkView(acl.Describe, t.ID) != nil || r.broker.Authorizer.GainsAsAuthor(r.actor(), name)) {
		return kerr.PolicyViolation
	}
	return nil
}
