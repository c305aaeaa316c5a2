package aclwire

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

// StoppedView is the reason of an Explanation if the ACLs allow reading a view, but the view is stopped.
const StoppedView acl.Reason = "stopped_view"

// Explanation is a decision with the rule that produced it.
type Explanation struct {
	Allowed   bool       `json:"allowed"`
	Principal string     `json:"principal"`
	Groups    acl.Groups `json:"groups,omitzero"`
	Host      string     `json:"host"`
	Operation string     `json:"operation"`
	Resource  string     `json:"resource"`
	Reason    acl.Reason `json:"reason"`
	Rule      string     `json:"rule"`
	// Jobs perform the operation on the resource for their authors, such as the views of a topic.
	Jobs []authors.Job `json:"jobs,omitempty"`
}

// CheckGroup rejects a new ACL for a group without a name, or for all groups. Stored and copied ACLs may have one.
func CheckGroup(principal string) error {
	if principal == acl.GroupPrefix || principal == acl.GroupPrefix+acl.Wildcard {
		return kafkaproto.Faultf(kerr.InvalidRequest, "Principal %q names no group; use Group:name, or %s for everyone", principal, acl.Everyone)
	}
	return nil
}

// BindingOf converts an entry of a CreateAcls request.
func BindingOf(c kmsg.CreateACLsRequestCreation) acl.Binding {
	return acl.Binding{
		Type: acl.ResourceType(c.ResourceType), Name: c.ResourceName, Pattern: acl.Pattern(c.ResourcePatternType),
		Principal: c.Principal, Host: c.Host, Operation: acl.Operation(c.Operation), Permission: acl.Permission(c.PermissionType),
	}
}

// Creation is the inverse of BindingOf.
func Creation(b acl.Binding) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: b.Name, ResourcePatternType: kmsg.ACLResourcePatternType(b.Pattern),
		Principal: b.Principal, Host: b.Host, Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
	}
}

// DeletedBinding converts an entry of a DeleteAcls response.
func DeletedBinding(m kmsg.DeleteACLsResponseResultMatchingACL) acl.Binding {
	return BindingOf(kmsg.CreateACLsRequestCreation{
		ResourceType: m.ResourceType, ResourceName: m.ResourceName, ResourcePatternType: m.ResourcePatternType,
		Principal: m.Principal, Host: m.Host, Operation: m.Operation, PermissionType: m.PermissionType,
	})
}
