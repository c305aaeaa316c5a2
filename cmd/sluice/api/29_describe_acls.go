package api

import (
	"encoding/json"
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/authz"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/phases"
)

var errNoAuthorizer = kafkaproto.Faultf(kerr.SecurityDisabled, "No Authorizer is configured on the broker: set authorizer.class.name.")

// describeACLs handles key 29, versions 1 to 3. It returns the ACLs that match a filter, grouped by resource
// pattern, or explains a decision if the request has authz.ExplainTag. ACL: Describe Cluster.
func (b *Broker) describeACLs(r *Request) {
	req := r.Body.(*kmsg.DescribeACLsRequest)
	filter := acl.Filter{
		Type: acl.ResourceType(req.ResourceType), Name: req.ResourceName, Pattern: acl.Pattern(req.ResourcePatternType),
		Principal: req.Principal, Host: req.Host, Operation: acl.Operation(req.Operation), Permission: acl.Permission(req.PermissionType),
	}
	_, explain := phases.Tag(&req.UnknownTags, authz.ExplainTag)
	switch err := filter.Validate(); {
	case b.Authorizer == nil:
		r.Respond(r.rejection(errNoAuthorizer))
	case err != nil:
		r.Respond(r.rejection(err))
	case explain:
		r.Respond(b.explainDecision(r, filter))
	default:
		r.Respond(describedACLs(b.Controller.Image().ACLs().Find(filter)))
	}
}

func describedACLs(bindings []acl.Binding) kmsg.Response {
	resp := &kmsg.DescribeACLsResponse{ErrorMessage: new("")}
	var last *kmsg.DescribeACLsResponseResource
	for _, binding := range bindings {
		c := authz.Creation(binding)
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

func (b *Broker) explainDecision(r *Request, f acl.Filter) kmsg.Response {
	if f.Name == nil || !slices.Contains(f.Type.Operations(), f.Operation) {
		return r.rejection(kafkaproto.Faultf(kerr.InvalidRequest, "Name one resource and one of its operations: %v.", f.Type.Operations()))
	}
	actor, resource := r.actor(), acl.Resource{Type: f.Type, Name: *f.Name}
	if f.Principal != nil {
		actor.Principal = *f.Principal
	}
	if f.Host != nil {
		var err error
		if actor.Addr, err = netip.ParseAddr(*f.Host); err != nil {
			return r.rejection(kafkaproto.Faultf(kerr.InvalidRequest, "Host %.80q is not an IP address.", *f.Host))
		}
	}
	d := b.Authorizer.Decide(actor, f.Operation, resource)
	encoded, _ := json.Marshal(authz.Explanation{ // strings and booleans always encode
		Allowed: d.Allowed, Principal: actor.Principal, Host: actor.Addr.Unmap().String(),
		Operation: f.Operation.String(), Resource: resource.String(), Reason: d.Reason, Rule: d.Rule(),
	})
	resp := kmsg.NewPtrDescribeACLsResponse()
	resp.UnknownTags.Set(authz.ExplainTag, encoded)
	return resp
}
