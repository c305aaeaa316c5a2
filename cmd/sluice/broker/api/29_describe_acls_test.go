package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
)

func TestDescribeACLsGroupsByPattern(t *testing.T) {
	r := authorizerRig(t, true)
	prefixed := anonymousACL(acl.Read, acl.Topic("t"))
	prefixed.Pattern = acl.Prefixed
	r.addACLs(anonymousACL(acl.Read, acl.Topic("t")), prefixed, anonymousACL(acl.Write, acl.Topic("t")))
	c, req := r.dial(), &kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}
	if got := ask[*kmsg.DescribeACLsResponse](c, req, 3).Resources; len(got) != 2 || len(got[0].ACLs) != 2 || len(got[1].ACLs) != 1 {
		t.Errorf("got %+v", got)
	}
	calls.Explain.Ask(&req.UnknownTags)
	wantCode(t, "explain without a resource", ask[*kmsg.DescribeACLsResponse](c, req, 3).ErrorCode, kerr.InvalidRequest)
	req.ResourceType = 99
	wantCode(t, "unknown type", ask[*kmsg.DescribeACLsResponse](c, req, 1).ErrorCode, kerr.InvalidRequest)
}

// The rig overwrites each recycled frame, as the request of another connection does.
func TestTaggedFieldOutlivesDecoding(t *testing.T) {
	r := authorizerRig(t, true)
	req := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: new("t"), ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	calls.Explain.Ask(&req.UnknownTags)
	req.UnknownTags.Set(uint32(calls.MemberOf), []byte(`["readers"]`))
	wantCode(t, "explain for a group", ask[*kmsg.DescribeACLsResponse](r.dial(), req, 3).ErrorCode, nil)
}
