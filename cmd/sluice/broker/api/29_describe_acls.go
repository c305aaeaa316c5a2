package api

import (
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/aclwire"
	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

var errNoAuthorizer = kafkaproto.Faultf(kerr.SecurityDisabled, "No Authorizer is configured on the broker: set authorizer.class.name.")

// describeACLs handles key 29, versions 0 to 3. It returns the ACLs that match a filter, grouped by resource
// pattern, or serves calls.Explain or calls.Jobs if the request has one. ACL: Describe Cluster.
func (b *Broker) describeACLs(r *Request) {
	req := r.Body.(*kmsg.DescribeACLsRequest)
	filter := acl.Filter{
		Type: acl.ResourceType(req.ResourceType), Name: req.ResourceName, Pattern: acl.Pattern(req.ResourcePatternType),
		Principal: req.Principal, Host: req.Host, Operation: acl.Operation(req.Operation), Permission: acl.Permission(req.PermissionType),
	}
	switch err := filter.Validate(); {
	case b.Authorizer == nil && calls.Jobs.Has(&req.UnknownTags):
		r.Respond(b.storedAuthors(r))
	case b.Authorizer == nil:
		r.Respond(r.rejection(errNoAuthorizer))
	case err != nil:
		r.Respond(r.rejection(err))
	case calls.Explain.Has(&req.UnknownTags):
		b.explainDecision(r, filter)
	case calls.Jobs.Has(&req.UnknownTags):
		b.reportJobs(r, &req.UnknownTags)
	case calls.WithBlocks.Has(&req.UnknownTags):
		set := b.Controller.Image().ACLs()
		r.Respond(describedACLs(append(set.Find(filter), set.Blocks()...)))
	default:
		r.Respond(describedACLs(b.Controller.Image().ACLs().Find(filter)))
	}
}

func describedACLs(bindings []acl.Binding) kmsg.Response {
	resp := &kmsg.DescribeACLsResponse{ErrorMessage: new("")}
	var last *kmsg.DescribeACLsResponseResource
	for _, binding := range bindings {
		c := aclwire.Creation(binding)
		if last == nil || last.ResourceType != c.ResourceType || last.ResourceName != c.ResourceName ||
			last.ResourcePatternType != c.ResourcePatternType {
			last = appendNew(&resp.Resources)
			last.ResourceType, last.ResourceName, last.ResourcePatternType = c.ResourceType, c.ResourceName, c.ResourcePatternType
		}
		last.ACLs = append(last.ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal: c.Principal, Host: c.Host, Operation: c.Operation, PermissionType: c.PermissionType,
		})
	}
	return resp
}

// namedGroups returns the value of calls.MemberOf.
func (b *Broker) namedGroups(tags *kmsg.Tags) (groups acl.Groups, err error) {
	if groups, err = calls.MemberOf.Query(tags, maxNamedBytes); err != nil {
		return groups, kafkaproto.Faultf(kerr.InvalidRequest, "The groups must be a JSON array of at most 256 names and 16 KiB.")
	}
	return groups, b.Controller.Image().FeatureLevel().Require(feature.Level7, "A decision for groups")
}

func (b *Broker) explainDecision(r *Request, f acl.Filter) {
	if f.Name == nil || !slices.Contains(f.Type.Operations(), f.Operation) {
		r.Respond(r.rejection(kafkaproto.Faultf(kerr.InvalidRequest, "Name one resource and one of its operations: %v.", f.Type.Operations())))
		return
	}
	actor, resource := r.actor(), acl.Resource{Type: f.Type, Name: *f.Name}
	if f.Principal != nil && *f.Principal != actor.Principal.String() {
		actor.Principal, actor.Requester, actor.Renewers = acl.NewPrincipal(*f.Principal), acl.Principal{}, ""
	}
	if tags := &r.Body.(*kmsg.DescribeACLsRequest).UnknownTags; calls.MemberOf.Has(tags) {
		groups, err := b.namedGroups(tags)
		if err != nil {
			r.Respond(r.rejection(err))
			return
		}
		actor.Principal = actor.Principal.WithGroups(groups)
	}
	if f.Host != nil {
		var err error
		if actor.Addr, err = netip.ParseAddr(*f.Host); err != nil {
			r.Respond(r.rejection(kafkaproto.Faultf(kerr.InvalidRequest, "Host %.80q is not an IP address.", *f.Host)))
			return
		}
	}
	d := b.Authorizer.Decide(actor, f.Operation, resource)
	x := aclwire.Explanation{
		Allowed: d.Allowed, Principal: actor.Principal.String(), Groups: actor.Principal.Groups(), Host: actor.Addr.Unmap().String(),
		Operation: f.Operation.String(), Resource: resource.String(), Reason: d.Reason, Rule: d.Rule(),
	}
	if img := b.Controller.Image(); d.Allowed && f.Operation == acl.Read && f.Type == acl.TypeTopic {
		if stop := b.viewStop(img, img.Topic(resource.Name)); stop != nil {
			x.Allowed, x.Reason, x.Rule = false, aclwire.StoppedView, "the view is stopped: "+stop.Error()
		}
	}
	if d.Reason == acl.Blocked {
		if mirror := authz.MirroredBlocks(b.Controller.Image())[d.Binding.Principal]; mirror != "" {
			x.Rule += ", copied by mirror " + mirror
		}
	}
	b.surveyJobs(r, authors.JobQuery{MetadataOnly: f.Operation != acl.Read}, func(s *authz.Survey, _ error) { // the decision stands without the copies
		x.Jobs = s.Using(f.Operation, resource)
		r.Respond(taggedACLsResponse(calls.Explain, x))
	})
}
