package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls/aclwire"
	"github.com/sluicelog/sluice/controller/acl"
)

func TestDeletedACLAppliesToTheNextRequest(t *testing.T) {
	r := authorizerRig(t, false)
	binding, c := anonymousACL(acl.Alter, acl.Cluster()), r.dial()
	r.addACLs(binding)
	req := &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}}}
	if got := ask[*kmsg.DeleteACLsResponse](c, req, 3).Results[0].MatchingACLs; len(got) != 1 || aclwire.DeletedBinding(got[0]) != binding {
		t.Errorf("deleted %+v", got)
	}
	wantCode(t, "second request", ask[*kmsg.DeleteACLsResponse](c, req, 3).Results[0].ErrorCode, kerr.ClusterAuthorizationFailed)
}
