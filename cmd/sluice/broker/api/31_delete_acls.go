package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls/aclwire"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// deleteACLs handles key 31, versions 0 to 3. It responds with the deleted ACLs once the deletion is committed and
// this broker enforces it. ACL: Alter Cluster.
func (b *Broker) deleteACLs(r *Request) {
	req := r.Body.(*kmsg.DeleteACLsRequest)
	var cmd meta.DeleteACLs
	for _, f := range req.Filters {
		cmd.Filters = append(cmd.Filters, acl.Filter{
			Type: acl.ResourceType(f.ResourceType), Name: f.ResourceName, Pattern: acl.Pattern(f.ResourcePatternType),
			Principal: f.Principal, Host: f.Host, Operation: acl.Operation(f.Operation), Permission: acl.Permission(f.PermissionType),
		})
	}
	b.submitACLs(r, cmd, func(res meta.Result, err error) {
		resp := kmsg.NewPtrDeleteACLsResponse()
		if err != nil {
			failDeleteACLs(req, resp, err)
		} else {
			for _, deleted := range res.(meta.DeleteACLsResult).Filters {
				resp.Results = append(resp.Results, deletedACLs(deleted))
			}
		}
		r.Respond(resp)
	})
}

func deletedACLs(deleted meta.DeletedACLs) kmsg.DeleteACLsResponseResult {
	row := kmsg.DeleteACLsResponseResult{ErrorCode: kafkaproto.Code(deleted.Err), ErrorMessage: kafkaproto.Message(deleted.Err)}
	for _, binding := range deleted.Bindings {
		c := aclwire.Creation(binding)
		row.MatchingACLs = append(row.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
			ResourceType: c.ResourceType, ResourceName: c.ResourceName, ResourcePatternType: c.ResourcePatternType,
			Principal: c.Principal, Host: c.Host, Operation: c.Operation, PermissionType: c.PermissionType,
		})
	}
	return row
}

func failDeleteACLs(req *kmsg.DeleteACLsRequest, resp *kmsg.DeleteACLsResponse, err error) {
	resp.Results = slices.Repeat([]kmsg.DeleteACLsResponseResult{deletedACLs(meta.DeletedACLs{Err: err})}, len(req.Filters))
}
