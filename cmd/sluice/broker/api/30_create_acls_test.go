package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls/aclwire"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

func TestCreatedACLAppliesToTheNextRequest(t *testing.T) {
	r := authorizerRig(t, true)
	topic, c := r.create("t", 1), r.dial()
	wantCode(t, "no ACL", c.produceOne(topic, 1, recordsOf(batch.BuilderOptions{}, 1), 9).ErrorCode, nil)
	req := &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{}, aclwire.Creation(anonymousACL(acl.Read, acl.Topic("t")))}}
	results := ask[*kmsg.CreateACLsResponse](c, req, 3).Results
	wantCode(t, "invalid ACL", results[0].ErrorCode, kerr.InvalidRequest)
	wantCode(t, "valid ACL", results[1].ErrorCode, nil)
	wantCode(t, "only Read", c.produceOne(topic, 1, recordsOf(batch.BuilderOptions{}, 1), 9).ErrorCode, kerr.TopicAuthorizationFailed)

	unacked := produceRequest(topic, 0, recordsOf(batch.BuilderOptions{}, 1), 0)
	unacked.Version = 9
	c.send(unacked)
	c.wantClosed("denied with acks=0")
}
